// Package backend opens, cleans and closes connections to SQL Server. A
// bucket's governor decides when, and provides the goroutines.
//
// It may import auth, internal, limits, gossip and tds.
package backend
