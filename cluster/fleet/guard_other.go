//go:build !linux

package fleet

import (
	"context"
	"errors"
)

type guardProcess struct{}

var errNoGuard = errors.New("the watchdog process requires Linux")

func startGuard(guardInstructions, *stateFile) (*guardProcess, error) { return nil, errNoGuard }

func (g *guardProcess) use(redisSettings) error { return nil }

func (g *guardProcess) release(bool) {}

func waitForParent(context.Context) error { return errNoGuard }
