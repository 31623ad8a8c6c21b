package sockets

import (
	"errors"
	"fmt"
	"slices"
)

// Copy starts the set of sockets to pass to the next version. The set has a duplicate of each
// inherited socket that s still holds, such as those from systemd. The caller adds its own listeners
// with Leave, and must close the set.
func (s *Sockets) Copy() (*Sockets, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &Sockets{}
	for _, one := range s.inherited {
		var err error
		if one.file, err = duplicate(one.file); err != nil {
			c.Close()
			return nil, err
		}
		c.inherited = append(c.inherited, one)
	}
	return c, nil
}

// Descriptors returns the sockets for sending to another process, and for each whether systemd
// holds it too. The descriptors stay valid until Close.
func (s *Sockets) Descriptors() (fds []int, systemd []bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range slices.Concat(s.inherited, s.passedOn) {
		fds, systemd = append(fds, int(one.file.Fd())), append(systemd, one.systemd)
	}
	return fds, systemd
}

// FromDescriptors takes over the sockets that another process sent.
func FromDescriptors(fds []int, systemd []bool) (*Sockets, error) {
	s := &Sockets{}
	var errs []error
	if len(fds) != len(systemd) {
		errs = append(errs, fmt.Errorf("received %d of %d sockets", len(fds), len(systemd)))
	}
	for i, fd := range fds {
		one, err := open(fd)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		one.systemd = i < len(systemd) && systemd[i]
		s.inherited = append(s.inherited, one)
	}
	if err := errors.Join(errs...); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}
