//go:build !linux

package fleet

import (
	"context"
	"errors"

	"sluice.internal/sluice.git/configs"
)

type guardProcess struct{}

var errNoGuard = errors.New("the watchdog process requires Linux")

func startGuard(*configs.Config, *stateFile) (*guardProcess, error) { return nil, errNoGuard }

func (g *guardProcess) logIn(string, string) error { return nil }

func (g *guardProcess) release(bool) {}

func waitForParent(context.Context) error { return errNoGuard }
