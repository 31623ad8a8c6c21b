package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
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
	Now    []float64     `json:"now,omitempty"` // waits of the mostly idle clients
	Errors int           `json:"errors"`
	Error  string        `json:"error,omitempty"` // the first error, or why the command failed
}

// runClients is the command "clients".
func runClients(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("clients", flag.ContinueOnError)
	if err := fs.Parse(args); err != nil {
		return ignoreHelp(err)
	}
	c := clients{sets: map[string][]*conn{}}
	defer c.close()
	commands := make(chan clientsCommand)
	go func() {
		defer close(commands)
		for in := json.NewDecoder(os.Stdin); ; {
			o := clientsCommand{}
			if in.Decode(&o) != nil {
				return // the parent has exited
			}
			select {
			case commands <- o:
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
		case o, ok := <-commands:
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
	next int // index of the mostly idle client that sends next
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
		s := measuredProcess{address: o.Address, login: login{o.Login[0], o.Login[1], o.Login[2]}}
		conns, err := openSessions(ctx, s, o.Open)
		c.sets[o.Set] = append(c.sets[o.Set], conns...)
		if err != nil {
			a.Errors, a.Error = 1, err.Error()
		}
	} else if o.Active > len(c.sets[o.Set]) {
		a.Errors, a.Error = 1, fmt.Sprintf("%d clients, %d are to be active", len(c.sets[o.Set]), o.Active)
	} else {
		a = c.sendRequests(ctx, o)
	}
	a.Took = time.Since(start)
	return a
}

// sendRequests sends requests for the command's duration.
func (c *clients) sendRequests(ctx context.Context, o clientsCommand) clientsResult {
	request, set := echoInstruction{serviceTime: o.Takes}.batch(), c.sets[o.Set]
	var mu sync.Mutex
	var a clientsResult
	send := func(k *conn) (waitMicros float64, err error) {
		k.setTimeout(hangTimeout)
		start := time.Now()
		if _, err = k.exec(request); err != nil {
			mu.Lock()
			defer mu.Unlock()
			a.Errors, a.Error = a.Errors+1, cmp.Or(a.Error, err.Error())
		}
		return float64(time.Since(start)-o.Takes) / float64(time.Microsecond), err
	}
	record := func(to *[]float64, waits ...float64) {
		mu.Lock()
		defer mu.Unlock()
		*to = append(*to, waits...)
	}
	// One extra loop.Client sends the requests of all mostly idle connections.
	count := o.Active
	if o.Every > 0 && len(set) > o.Active {
		count++
	}
	_, _ = loop.Start(ctx, loop.Config{Clients: count, Duration: o.For}, func(i int, _ time.Time) loop.Client {
		if i == o.Active {
			return c.occasionalSender(set[i:], o.Every, func(k *conn) {
				if wait, err := send(k); err == nil {
					record(&a.Now, wait)
				}
			})
		}
		var waits []float64
		return loop.Client{Close: func() { record(&a.Active, waits...) }, Do: func(context.Context) error {
			wait, err := send(set[i])
			if err == nil {
				waits = append(waits, wait)
			}
			return err
		}}
	}).Wait() // send has counted the errors
	return a
}

// occasionalSender returns a client that drives the mostly idle connections. At each interval, it
// takes the next free connection and calls send in a new goroutine, so that a slow response does
// not delay the next request.
func (c *clients) occasionalSender(conns []*conn, interval time.Duration, send func(*conn)) loop.Client {
	idle := make(chan *conn, len(conns))
	for i := range conns {
		idle <- conns[(c.next+i)%len(conns)]
	}
	ticks := time.Tick(interval)
	var pending sync.WaitGroup
	return loop.Client{Wait: func(context.Context) bool { <-ticks; return true }, Close: pending.Wait, Do: func(context.Context) error {
		if len(idle) > 0 {
			k := <-idle
			c.next++
			pending.Go(func() { send(k); idle <- k })
		}
		return nil
	}}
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
		return a, p.withOutput(err)
	}
	line, err := p.lines.ReadBytes('\n')
	if err != nil {
		return a, p.withOutput(err)
	}
	err = json.Unmarshal(line, &a)
	return a, err
}
