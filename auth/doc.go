// Package auth holds the ways to log in: Kerberos, Microsoft Entra ID, the credentials that they produce, and the
// throttle for failed logins.
//
// It may import internal, configs, limits, gossip and tds.
package auth
