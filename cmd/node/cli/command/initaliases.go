package command

import (
	"errors"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/cmd/node/cli/connstring"
)

// If servers share both a database name and a login, a tenant directory routes clients by the servers' DNS aliases.

const aliasListHint = "for --route-by server_name, give a CSV file with the column titles Server and Alias, and optionally User and Password"

// aliasRow is a row of the input that has aliases.
type aliasRow struct {
	source, aliases string
	server          connstring.Server
}

// addAliasEntries adds a directory entry for each distinct alias. It fails if an alias could mean two servers.
func (p *plan) addAliasEntries() error {
	hosts := map[string][]*plannedBucket{}
	for _, b := range p.buckets {
		for _, s := range b.servers {
			hosts[s.DNSName()] = append(hosts[s.DNSName()], b)
		}
	}
	listed := map[string]aliasRow{}
	for _, row := range p.aliasRows {
		names, err := connstring.ParseAliases(row.aliases)
		if err != nil {
			return fmt.Errorf("%s: %w", row.source, err)
		}
		b := p.byServer[serverKey(row.server)]
		for _, name := range names {
			if first, seen := listed[name]; seen {
				if p.byServer[serverKey(first.server)] == b {
					continue
				}
				return fmt.Errorf("%s: the alias %s is given for %s, but also for %s (%s); each server needs its own host name, because routing ignores ports and instance names",
					row.source, name, row.server, first.server, first.source)
			}
			if owners := hosts[name]; slices.Contains(owners, b) {
				p.note(b.id, "An alias is also the server's host. Before you point that name at Sluice, change host to another name of the server.")
			} else if len(owners) > 0 {
				return fmt.Errorf("%s: the alias %s is given for %s, but is the host of another server", row.source, name, row.server)
			}
			listed[name] = row
			b.aliases = append(b.aliases, name)
			p.entries = append(p.entries, directoryEntry{name, b})
		}
	}
	if len(p.entries) == 0 {
		return errors.New("no server has an alias; " + aliasListHint)
	}
	for _, b := range p.buckets {
		if len(b.aliases) == 0 {
			p.note(b.id, "The server has no alias, so clients cannot reach it. Add one to "+directoryFile+".")
		}
	}
	return nil
}
