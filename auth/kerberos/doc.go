// Package kerberos accepts clients' Kerberos tickets, and logs in to servers with
// constrained delegation or with a keytab.
//
// An [Acceptor] verifies a client's token with a [Keytab], without contacting the
// KDC. An [Account] obtains tickets from the KDC, for itself or for an accepted
// [Client]. Every failure is an [*Error] that names its cause and the remedy.
//
// The library gokrb5 provides only the message types and the ciphers. Its client and
// service packages are not used: they cache tickets by SPN alone, take the realm
// from the authenticator, and check for replays without a lock. Its decoders can
// panic on bad input, so each call of one goes through [decode].
package kerberos
