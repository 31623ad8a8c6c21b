package handover

import (
	"errors"
	"net"
	"os"
)

var errUnavailable = errors.New("in-place upgrades are not available on Windows: run sluice service stop, replace sluice.exe, and run sluice service start")

// Available returns why this system cannot upgrade a node in place.
func Available() error { return errUnavailable }

func (record) write(*net.UnixConn) error           { return errUnavailable }
func (record) closeDescriptors()                   {}
func readRecord(*net.UnixConn) (record, error)     { return record{}, errUnavailable }
func socketPair() (*net.UnixConn, *os.File, error) { return nil, nil, errUnavailable }
