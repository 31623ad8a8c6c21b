package session

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/idle"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/internal/admission"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// scheduler lets a test stop the passes of a node's admission queue, as if the node had no CPU to spare.
type scheduler struct {
	resumed atomic.Pointer[chan struct{}] // nil unless passes are stopped
	blocked atomic.Bool
}

func (s *scheduler) pass() {
	if resumed := s.resumed.Load(); resumed != nil {
		s.blocked.Store(true)
		<-*resumed
	}
	runtime.Gosched()
}

// saturate makes new work of one kind wait, until resume is called.
func (s *scheduler) saturate(n *node, k admission.Kind) (resume func()) {
	resumed := make(chan struct{})
	s.resumed.Store(&resumed)
	resume = sync.OnceFunc(func() { close(resumed) })
	n.t.Cleanup(resume)
	eventually(n.t, "new work has to wait", func() bool {
		blocked := s.blocked.Load()
		for n.srv.Admission.Enter(k) {
			blocked = false // check again when the allowance is used up
		}
		return blocked
	})
	return resume
}

func (n *node) awaitAdmissionWaiters(k admission.Kind, want int) {
	n.t.Helper()
	eventually(n.t, "the admission queue has its waiters", func() bool { return n.srv.Admission.Status().Waiting[k] == want })
}

func sendBatch(t *testing.T, c *tdstest.Client, text string) {
	t.Helper()
	if err := c.Batch(text, 0); err != nil {
		t.Fatal(err)
	}
}

func readSuccess(t *testing.T, c *tdstest.Client) {
	t.Helper()
	if r, err := c.Read(); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
}

func TestSaturatedNodeDelaysOnlyRequestsWithoutAConnection(t *testing.T) {
	s, cpu := &txServer{}, &scheduler{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		transactionPooled(4)(o)
		o.admission.Pass = cpu.pass
	})
	holder, patient, cancels, leaves := n.connect(credentials()), n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	query(t, holder, "BEGIN TRANSACTION")
	query(t, holder, "SELECT 'first'")
	resume := cpu.saturate(n, admission.Request)

	sendBatch(t, patient, "SELECT 'patient'")
	sendBatch(t, cancels, "SELECT 'canceled'")
	sendBatch(t, leaves, "SELECT 'left'")
	n.awaitAdmissionWaiters(admission.Request, 3)
	query(t, holder, "SELECT 'second'")
	query(t, holder, "COMMIT")

	if err := cancels.Attention(); err != nil {
		t.Fatal(err)
	}
	if got := readDoneStatuses(t, cancels, 2); got[1]&tds.DoneAttention == 0 {
		t.Errorf("the cancel was answered with %v", got)
	}
	_ = leaves.Close()
	n.awaitAdmissionWaiters(admission.Request, 1)
	if slices.Contains(s.texts(), "SELECT 'patient'") {
		t.Error("a request has bypassed the queue")
	}

	resume()
	readSuccess(t, patient)
	query(t, cancels, "SELECT 'again'")
	if ran := s.texts(); slices.Contains(ran, "SELECT 'canceled'") || slices.Contains(ran, "SELECT 'left'") {
		t.Errorf("the server ran an abandoned request: %q", ran)
	}
}

func TestSaturatedNodeDoesNotDelaySessionPooling(t *testing.T) {
	cpu := &scheduler{}
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) { o.admission.Pass = cpu.pass })
	c := n.connect(credentials())
	cpu.saturate(n, admission.Request)
	query(t, c, "SELECT 1")
	if got := n.srv.Admission.Status().Totals[admission.Request]; got != (admission.Totals{}) {
		t.Errorf("the request has waited: %+v", got)
	}
}

func TestLoginWaitsForAdmission(t *testing.T) {
	for name, change := range map[string]func(*node, *tdstest.ClientConfig){
		"unencrypted": func(*node, *tdstest.ClientConfig) {},
		"TLS":         func(n *node, c *tdstest.ClientConfig) { c.Encryption, c.TLS = tds.EncryptOn, n.clientTLS() },
		"TDS 8.0":     func(n *node, c *tdstest.ClientConfig) { c.Strict, c.TLS = true, n.clientTLS() },
	} {
		t.Run(name, func(t *testing.T) {
			const kind = admission.Login
			cpu := &scheduler{}
			n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
				transactionPooled(2)(o)
				o.tls, o.encryption, o.admission.Pass = true, tds.OfferOptional, cpu.pass
			})
			cfg := credentials()
			change(n, &cfg)
			resume := cpu.saturate(n, kind)
			stays, leaves := n.dial(), n.dial()
			left, results := leaves.Conn(), make(chan error, 2)
			go func() { results <- stays.Connect(cfg) }()
			go func() { results <- leaves.Connect(cfg) }()
			n.awaitAdmissionWaiters(kind, 2)
			_ = left.Close()
			if err := <-results; err == nil {
				t.Fatal("a login has bypassed the queue")
			}
			want := admission.Totals{Admitted: 2}
			if idle.Supported {
				n.awaitAdmissionWaiters(kind, 1)
				want = admission.Totals{Admitted: 1, Abandoned: 1}
			}
			resume()
			if err := <-results; err != nil {
				t.Fatal(err)
			}
			eventually(t, "the other client is counted as gone", func() bool { return n.dropped.get("hung_up") == 1 })
			got := n.srv.Admission.Status().Totals[kind]
			if got.Waited = 0; got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
		})
	}
}

func TestUnencryptedLoginLearnsWhyItWasNotAdmitted(t *testing.T) {
	cpu := &scheduler{}
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
		transactionPooled(2)(o)
		o.loginTimeout, o.admission.Pass = 5*time.Second, cpu.pass
	})
	cpu.saturate(n, admission.Login)
	err := n.dial().Connect(credentials())
	if e, ok := errors.AsType[*tds.ServerError](err); !ok || e.Number != int32(refusal.QueueTimeout) || !strings.Contains(e.Text, "short of CPU") {
		t.Errorf("the login got %v", err)
	}
}

func TestNodeNearItsMemoryLimitRefusesOnlyNewWaiters(t *testing.T) {
	const limit = 100 << 20
	var inUse atomic.Int64
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
		transactionPooled(1)(o)
		o.admission.MemoryLimit, o.admission.MemoryInUse = limit, inUse.Load
	})
	holder, early, late := n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	query(t, holder, "BEGIN TRANSACTION")
	query(t, holder, "SELECT 1")
	n.srv.Admission.AddWaiters(255) // one fewer than may always wait
	inUse.Store(limit)
	eventually(t, "the shortage is noticed", func() bool { return n.srv.Admission.Status().Short[admission.Memory] })

	sendBatch(t, early, "SELECT 'early'")
	eventually(t, "the memory is full", n.srv.Admission.Full)
	r, err := late.Query("SELECT 'late'")
	if got := errorNumbers(r); err != nil || !slices.Equal(got, []int32{int32(refusal.QueueFull)}) || !strings.Contains(r.Err().Error(), "add nodes or memory") {
		t.Fatalf("a new waiter got %v, %v", r.Err(), err)
	}
	query(t, holder, "SELECT 2")
	query(t, holder, "COMMIT")
	readSuccess(t, early)

	n.srv.Admission.AddWaiters(1)
	eventually(t, "the connection is free", func() bool { return n.governor.Gauges.InUse() == 0 })
	query(t, late, "SELECT 'a request that need not wait'")
}
