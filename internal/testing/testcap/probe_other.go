//go:build !linux

package testcap

import "errors"

var errNotLinux = errors.New("this system is not Linux")

func probeSocketFilter() error  { return errNotLinux }
func probeNamespaces() error    { return errNotLinux }
func probeOtherAccounts() error { return errNotLinux }
