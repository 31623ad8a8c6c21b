package bucket

import (
	"maps"
	"slices"

	"sluice.internal/sluice.git/backend"
)

// A cached login response is valid only while its database exists. Any open connection to that database
// proves that it does, whichever login the connection belongs to.

// versionedDatabase is a database at one version of the server. An upgrade can change login responses.
type versionedDatabase struct {
	destination
	version [4]byte
}

func versionedDatabaseOf(k *backend.Key, a *backend.Answer) versionedDatabase {
	to := destinationOf(k)
	to.database = a.Database // the key names none if the login uses its default
	return versionedDatabase{to, a.Ack.ProgVersion}
}

// pruneAnswers drops the cached login responses that no open connection shows to be valid.
func (s *state) pruneAnswers() {
	// Pruning visits every cached response, so skip it unless the responses or the open connections' keys have changed.
	open := s.conns.families()
	if s.paused || !s.logins.HasNewAnswers() && s.prunedFor != nil && maps.Equal(open, s.prunedFor) {
		return
	}
	served := map[versionedDatabase]bool{}
	for _, c := range slices.AppendSeq(s.conns.idle.oldestFirst(), s.conns.inUse()) {
		if c.Answer != nil && c.Answer.Database != "" {
			served[versionedDatabaseOf(&c.Key, c.Answer)] = true
		}
	}
	s.logins.PruneAnswers(open.has, func(k backend.Key, a *backend.Answer) bool { return served[versionedDatabaseOf(&k, a)] })
	s.prunedFor = open
}
