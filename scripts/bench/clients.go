package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A client process keeps many connections open, and uses them as instructed by lines of JSON. A
// single process may not have enough file descriptors for all clients.

// clientsCommand is a command to a client process: open connections, or use the open ones.
type clientsCommand struct {
	Set     string        `json:"set"` // name of a set of connections
	Open    int           `json:"open,omitempty"`
	Address string        `json:"address,omitempty"` // with Open: the address to connect to
	Login   []string      `json:"login,omitempty"`   // with Open: user, password, database
	For     time.Duration `json:"for,omitempty"`     // without Open: how long to send requests
	Takes   time.Duration `json:"takes,omitempty"`   // duration of each request on the server
	Active  int           `json:"active,omitempty"`  // clients that send requests in a closed loop
	Every   time.Duration `json:"every,omitempty"`   // interval between requests of the other clients; 0: none
}

// clientsResult holds the clients' results. Waits are in microseconds: the response time minus the
// request's duration on the server.
type clientsResult struct {
	Took   time.Duration `json:"took"`
	Active []float64     `json:"active,omitempty"`
	Now    []float64     `json:"now,omitempty"` // waits of the occasional clients
	Errors int           `json:"errors"`
	Error  string        `json:"error,omitempty"` // the first error, or why the command failed
}

// runClients is the command "clients".
func runClients(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("clients", flag.ContinueOnError)
	if err := fs.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return nil
		}
		return err
	}
	c := clients{sets: map[string][]*conn{}}
	defer c.close()
	orders := make(chan clientsCommand)
	go func() {
		defer close(orders)
		for in := json.NewDecoder(os.Stdin); ; {
			o := clientsCommand{}
			if in.Decode(&o) != nil {
				return // the parent has exited
			}
			select {
			case orders <- o:
			case <-ctx.Done():
				return
			}
		}
	}()
	out := bufio.NewWriter(os.Stdout)
	for {
		select {
		case <-ctx.Done():
			return nil
		case o, ok := <-orders:
			if !ok {
				return nil
			}
			if err := errors.Join(json.NewEncoder(out).Encode(c.execute(ctx, o)), out.Flush()); err != nil {
				return err
			}
		}
	}
}

type clients struct {
	sets map[string][]*conn
	next int // the next occasional client
}

func (c *clients) close() {
	for _, s := range c.sets {
		closeAll(s)
	}
}

func (c *clients) execute(ctx context.Context, o clientsCommand) clientsResult {
	start := time.Now()
	a := clientsResult{}
	if o.Open > 0 {
		s := subject{address: o.Address, login: login{o.Login[0], o.Login[1], o.Login[2]}}
		conns, err := openSessions(ctx, s, o.Open)
		c.sets[o.Set] = append(c.sets[o.Set], conns...)
		if err != nil {
			a.Errors, a.Error = 1, err.Error()
		}
	} else if o.Active > len(c.sets[o.Set]) {
		a.Errors, a.Error = 1, fmt.Sprintf("%d clients, %d are to be active", len(c.sets[o.Set]), o.Active)
	} else {
		a = c.use(ctx, o)
	}
	a.Took = time.Since(start)
	return a
}

// use sends requests for the command's duration.
func (c *clients) use(ctx context.Context, o clientsCommand) clientsResult {
	var (
		request = echoInstruction{serviceTime: o.Takes}.batch()
		set     = c.sets[o.Set]
		over    atomic.Bool
		wait    sync.WaitGroup
		mu      sync.Mutex
		a       clientsResult
	)
	timer := time.AfterFunc(o.For, func() { over.Store(true) })
	defer timer.Stop()
	ask := func(k *conn) (us float64, ok bool) {
		k.setTimeout(hangTimeout)
		start := time.Now()
		if _, err := k.exec(request); err != nil {
			mu.Lock()
			defer mu.Unlock()
			if a.Errors++; a.Error == "" {
				a.Error = err.Error()
			}
			return 0, false
		}
		return float64(time.Since(start)-o.Takes) / float64(time.Microsecond), true
	}
	for _, k := range set[:o.Active] {
		wait.Go(func() {
			var waits []float64
			for !over.Load() {
				us, ok := ask(k)
				if !ok {
					break
				}
				waits = append(waits, us)
			}
			mu.Lock()
			defer mu.Unlock()
			a.Active = append(a.Active, waits...)
		})
	}
	if rest := set[o.Active:]; o.Every > 0 && len(rest) > 0 {
		idle := make(chan *conn, len(rest))
		for i := range rest {
			idle <- rest[(c.next+i)%len(rest)]
		}
		tick := time.NewTicker(o.Every)
		defer tick.Stop()
		for !over.Load() {
			select {
			case <-ctx.Done():
				over.Store(true)
			case <-tick.C:
				select {
				case k := <-idle:
					c.next++
					wait.Go(func() {
						us, ok := ask(k)
						idle <- k
						if ok {
							mu.Lock()
							defer mu.Unlock()
							a.Now = append(a.Now, us)
						}
					})
				default: // all occasional clients are still waiting for responses
				}
			}
		}
	}
	wait.Wait()
	return a
}

// clientProcess is the parent's handle for a client process.
type clientProcess struct{ *process }

func (l *lab) startClients(ctx context.Context, name string) (*clientProcess, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p, err := l.trackProcess(startWithPipes(ctx, l.dir, name, path, "clients"))
	return &clientProcess{p}, err
}

// sendCommand sends a command and waits for its result.
func (p *clientProcess) sendCommand(o clientsCommand) (clientsResult, error) {
	a := clientsResult{}
	if err := json.NewEncoder(p.in).Encode(o); err != nil {
		return a, p.explain(err)
	}
	line, err := p.lines.ReadBytes('\n')
	if err != nil {
		return a, p.explain(err)
	}
	err = json.Unmarshal(line, &a)
	return a, err
}
