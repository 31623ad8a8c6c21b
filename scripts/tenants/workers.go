package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// workerProcess is the parent's end of a worker.
type workerProcess struct {
	*rig.Process
	in      io.WriteCloser
	out     io.ReadCloser
	replies *json.Decoder
}

// workers has one worker per node.
type workers []workerProcess

func startWorkers(dir string, nodes int) (all workers, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for i := range nodes {
		name := "clients-of-" + rig.NodeName(i+1)
		p, in, out, err := rig.StartTalking(name, filepath.Join(dir, name+".log"), []string{self, workerArgument})
		if err != nil {
			return nil, errors.Join(err, all.close())
		}
		all = append(all, workerProcess{p, in, out, json.NewDecoder(out)})
		if err := p.LowerPriority(niceness); err != nil {
			return nil, errors.Join(err, all.close())
		}
	}
	return all, nil
}

func (w workerProcess) call(ctx context.Context, c command) (r reply, err error) {
	defer context.AfterFunc(ctx, func() { _ = w.out.Close() })()
	if err = json.NewEncoder(w.in).Encode(c); err == nil {
		err = w.replies.Decode(&r)
	}
	if ctx.Err() != nil {
		return r, context.Cause(ctx)
	}
	if err != nil {
		return r, fmt.Errorf("%s: %w\n%s", c.Op, err, w.Tail())
	}
	if r.Err != "" {
		return r, errors.New(r.Err)
	}
	return r, nil
}

// each sends every worker its command, concurrently.
func (all workers) each(ctx context.Context, commandFor func(node int) command) ([]reply, error) {
	replies := make([]reply, len(all))
	err := loop.All(all, func(i int, w workerProcess) (err error) {
		if replies[i], err = w.call(ctx, commandFor(i)); err != nil {
			return fmt.Errorf("clients of %s: %w", rig.NodeName(i+1), err)
		}
		return nil
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return replies, err
}

func (all workers) broadcast(ctx context.Context, c command) ([]reply, error) {
	return all.each(ctx, func(int) command { return c })
}

func (all workers) do(ctx context.Context, c command) error {
	_, err := all.broadcast(ctx, c)
	return err
}

func (all workers) close() (err error) {
	const stopWithin = 30 * time.Second
	for _, w := range all {
		_, _ = w.in.Close(), w.out.Close()
		err = errors.Join(err, w.End(syscall.SIGTERM, stopWithin))
	}
	return err
}
