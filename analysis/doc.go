// Package analysis holds the packages that find out what T-SQL does to a session. Package statement analyzes a
// request, and defines the reasons for pins. Package storedcode does the same for procedures and triggers, and
// prepared tracks prepared statements.
//
// It may import auth, internal, limits, gossip and tds.
package analysis
