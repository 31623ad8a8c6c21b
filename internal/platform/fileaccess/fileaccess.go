// Package fileaccess creates private files, and finds out who can read or replace a file. It uses
// modes on Unix, and access control lists (ACLs) on Windows.
package fileaccess

import "errors"

// Readers are the accounts that can read a new file. Administrators always can.
type Readers int

const (
	// Anyone is every account that has access to the directory.
	Anyone Readers = iota
	// Owner is the current user.
	Owner
	// Service is the directory's group on Unix, and the account of DefaultService on Windows.
	Service
)

// DefaultService is the default name of the Windows service.
const DefaultService = "Sluice"

var errUntrusted = errors.New("it is not a regular file that belongs to this user")
