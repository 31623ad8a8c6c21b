package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// fleetCases run clients while nodes restart; see TDS_FLEET in ../README.md.
func fleetCases() []testCase { return []testCase{{name: "fleet/clients", run: fleetClients}} }

const fleetSize = 5 // number of busy clients, and of idle ones

func busyPause() time.Duration {
	return min(2*time.Second, time.Duration(rand.ExpFloat64()*float64(200*time.Millisecond)))
}

func idlePause() time.Duration { return 2*time.Second + rand.N(10*time.Second) }

// fleetClient alternates requests and pauses, without retries.
type fleetClient struct {
	requests int
	errs     []string
}

func (c *fleetClient) run(db *sql.DB, pause func() time.Duration, over string, served func()) {
	for {
		if _, err := os.Stat(over); err == nil {
			return
		}
		c.requests++
		if err := c.sendRequest(db); err != nil {
			c.errs = append(c.errs, err.Error())
		} else if served != nil {
			served()
			served = nil
		}
		time.Sleep(pause())
	}
}

func (c *fleetClient) sendRequest(db *sql.DB) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var got int
	if err := db.QueryRowContext(ctx, "SELECT @p1", c.requests).Scan(&got); err != nil {
		return err
	}
	if got != c.requests {
		return errors.New("a wrong answer")
	}
	return nil
}

func fleetClients(_ context.Context, e endpoint) (string, error) {
	folder := os.Getenv("TDS_FLEET")
	if folder == "" {
		return "", skipError{"nobody restarts the endpoint"}
	}
	var told, errs []string
	var running, served sync.WaitGroup
	kinds := []struct {
		name  string
		pause func() time.Duration
		all   [fleetSize]fleetClient
	}{{name: "busy", pause: busyPause}, {name: "idle", pause: idlePause}}
	for i := range kinds {
		k := &kinds[i]
		db, err := sql.Open("sqlserver", e.dsn(nil))
		if err != nil {
			return "", err
		}
		defer func() { _ = db.Close() }()
		db.SetMaxIdleConns(fleetSize)
		served.Add(fleetSize)
		for j := range k.all {
			running.Go(func() { k.all[j].run(db, k.pause, filepath.Join(folder, "over"), served.Done) })
		}
	}
	served.Wait()
	if err := os.WriteFile(filepath.Join(folder, "gomssql"), nil, 0o600); err != nil {
		return "", err
	}
	running.Wait()
	for _, k := range kinds {
		requests, failed := 0, 0
		for _, c := range k.all {
			requests, failed, errs = requests+c.requests, failed+len(c.errs), append(errs, c.errs...)
		}
		told = append(told, fmt.Sprintf("%s: %d requests, %d errors", k.name, requests, failed))
	}
	return strings.Join(append(told, errs[:min(5, len(errs))]...), "; "), nil
}
