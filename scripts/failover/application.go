package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// Number of clients in an application. The busy clients are numbered first.
const (
	busyClients = 4
	idleClients = 4
	allClients  = busyClients + idleClients
)

// application is a running driver program.
type application struct {
	process *rig.Process
	in      io.WriteCloser
	replies [allClients]chan reply
	reading sync.WaitGroup
}

// reply is the result of one request.
type reply struct {
	at    time.Time
	value string
	err   string // "NUMBER text"; empty if the request succeeded
}

func startApplication(name, log string, argv []string) (*application, error) {
	p, in, out, err := rig.StartTalking(name, log, argv)
	if err != nil {
		return nil, err
	}
	a := &application{process: p, in: in}
	for i := range a.replies {
		a.replies[i] = make(chan reply, 1) // a client has one request at a time
	}
	a.reading.Go(func() {
		defer out.Close()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if client, r, ok := parseReply(lines.Text()); ok {
				r.at = time.Now()
				a.replies[client] <- r
			}
		}
		for _, c := range a.replies {
			close(c)
		}
	})
	return a, nil
}

func parseReply(line string) (client int, r reply, ok bool) {
	number, rest, _ := strings.Cut(line, " ")
	client, err := strconv.Atoi(number)
	if err != nil || client < 0 || client >= allClients {
		return 0, r, false
	}
	if value, found := strings.CutPrefix(rest, "ok "); found {
		return client, reply{value: value}, true
	}
	r.err, ok = strings.CutPrefix(rest, "error ")
	return client, r, ok
}

// runSQL runs SQL for a client. An error means that no reply came before ctx or the
// program ended; the client cannot be used again then.
func (a *application) runSQL(ctx context.Context, client int, sql string) (reply, error) {
	mode := "pooled"
	if client >= busyClients {
		mode = "held"
	}
	if _, err := fmt.Fprintln(a.in, client, mode, sql); err != nil {
		return reply{}, err
	}
	select {
	case r, ok := <-a.replies[client]:
		if !ok {
			return r, fmt.Errorf("the client program ended:\n%s", a.process.Tail())
		}
		return r, nil
	case <-ctx.Done():
		return reply{}, ctx.Err()
	}
}

func (a *application) close() error {
	defer a.reading.Wait()
	return errors.Join(a.process.End(syscall.SIGKILL, time.Minute), a.in.Close())
}
