package atomicity

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testport"
	"sluice.internal/sluice.git/scripts/rig"
)

// A mistake is a change of a bucket after which the node cannot connect to its server.
type mistake struct {
	name   string
	change rig.Settings
}

// prepareMistakes returns the mistakes that an operator makes, each as often as it should occur.
func (s *site) prepareMistakes() []mistake {
	closed := mistake{"a closed port", rig.Settings{"port": netip.MustParseAddrPort(testport.Reserve(s.t)).Port()}}
	encryption := mistake{"encryption that the server lacks", rig.Settings{"backend_tls.mode": "required"}}
	return []mistake{
		closed, closed, closed, closed, encryption, encryption, encryption,
		{"a port that does not answer", rig.Settings{"port": startSilentService(s.t)}}, // the node takes seconds to give up
	}
}

// startSilentService returns the port of a service that never answers or closes a connection.
func startSilentService(t *testing.T) (port int) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().(*net.TCPAddr).Port
}

// reloadMistake reloads the node with a mistake, which end corrects.
func (p *program) reloadMistake() (end func()) {
	m, correct := pick(p.faults, p.mistakes...), p.node.Buckets[0]
	wrong := maps.Clone(correct)
	wrong.Add(m.change)
	p.reload(m.name, wrong)
	return func() { p.reload("the correct settings", correct) }
}

func (s *site) reload(what string, bucket rig.Settings) {
	s.trace.add("operator: reloads with %s", what)
	s.node.Buckets[0] = bucket
	err := s.node.Reload(s.t.Context())
	if confirmation := tlsConfirmation.FindString(fmt.Sprint(err)); confirmation != "" { // the operator insists on the mistake
		err = s.node.ReloadConfirming(s.t.Context(), confirmation)
	}
	must(s.t, err)
}

var tlsConfirmation = regexp.MustCompile(`backend_tls=[0-9a-f]+`)
