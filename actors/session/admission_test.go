package session

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/queue/patience"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/refusal"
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
	s.blocked.Store(false)
	s.resumed.Store(&resumed)
	resume = sync.OnceFunc(func() { close(resumed) })
	n.t.Cleanup(resume)
	s.exhaust(n, k)
	return resume
}

// exhaust uses up the allowance of one kind, after passes have been stopped.
func (s *scheduler) exhaust(n *node, k admission.Kind) {
	eventually(n.t, "new work has to wait", func() bool {
		blocked := s.blocked.Load()
		for n.srv.Admission.Enter(k) {
			blocked = false // check again when the allowance is used up
		}
		return blocked
	})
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
	inVirtualTime(t, testSaturatedNodeDelaysOnlyRequestsWithoutAConnection)
}

func testSaturatedNodeDelaysOnlyRequestsWithoutAConnection(t *testing.T) {
	s, cpu := &txServer{}, &scheduler{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		transactionPooled(4)(o)
		o.admission.Pass = cpu.pass
	})
	holder, patient, cancels, leaves := n.connect(credentials()), n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	query(t, holder, beginOnServer)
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

// A node that is short of CPU may find a repeated attention right behind the first.
func TestRepeatedAttentionEndsAWaitForAdmissionOnce(t *testing.T) {
	t.Run("socket", testRepeatedAttention)
	t.Run("without a descriptor, as on Windows", virtual(testRepeatedAttention))
}

func testRepeatedAttention(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		s, cpu := &txServer{}, &scheduler{}
		n, _ := startTransactionPooling(t, s, func(o *setup) {
			transactionPooled(2)(o)
			o.tls, o.admission.Pass = encrypted, cpu.pass
		})
		cfg := credentials()
		if encrypted {
			cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
		}
		c := n.connect(cfg)
		resume := cpu.saturate(n, admission.Request)
		sendBatch(t, c, "SELECT 'canceled'")
		n.awaitAdmissionWaiters(admission.Request, 1)
		if _, err := c.Conn().Write(tds.AppendAttention(tds.AppendAttention(nil))); err != nil {
			t.Fatal(err)
		}
		readDoneStatuses(t, c, 2)
		resume()
		sendBatch(t, c, "SELECT 'next'")
		if got := readDoneStatuses(t, c, 1); got[0]&tds.DoneAttention != 0 {
			t.Errorf("encrypted %v: the next request got a second acknowledgement", encrypted)
		}
	}
}

func TestWaitForAdmissionEndsOnEveryKindOfStream(t *testing.T) {
	for name, connect := range map[string]func(*node) *tdstest.Client{
		"TLS": func(n *node) *tdstest.Client {
			cfg := credentials()
			cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
			return n.connect(cfg)
		},
		"MARS": func(n *node) *tdstest.Client { return openStream(n.t, n.connectMux()) },
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s, cpu := &txServer{}, &scheduler{}
			n, _ := startTransactionPooling(t, s, func(o *setup) {
				transactionPooled(2)(o)
				o.tls, o.admission.Pass = true, cpu.pass
			})
			c, long := connect(n), connect(n)
			resume := cpu.saturate(n, admission.Request)
			sendBatch(t, c, "SELECT 'canceled'")
			n.awaitAdmissionWaiters(admission.Request, 1)
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			if got := readDoneStatuses(t, c, 2); got[1]&tds.DoneAttention == 0 {
				t.Errorf("the cancel was answered with %v", got)
			}
			sendBatch(t, c, "SELECT 'patient'")
			sent := make(chan error, 1)
			go func() { sent <- long.Batch("SELECT 1"+strings.Repeat(" ", 100<<10), 0) }()
			n.awaitAdmissionWaiters(admission.Request, 2)
			resume()
			if err := <-sent; err != nil {
				t.Fatal(err)
			}
			readSuccess(t, c)
			readSuccess(t, long)
			query(t, c, "SELECT 'again'")
			if slices.Contains(s.texts(), "SELECT 'canceled'") {
				t.Error("the server ran a canceled request")
			}
		}))
	}
}

func TestTransactionIsAdmittedOnceAtItsBegin(t *testing.T) {
	inVirtualTime(t, testTransactionIsAdmittedOnceAtItsBegin)
}

func testTransactionIsAdmittedOnceAtItsBegin(t *testing.T) {
	s, cpu := &txServer{}, &scheduler{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		keepingTransactions(2)(o)
		o.admission.Pass = cpu.pass
	})
	begun, empty, late := n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	mustBegin(t, empty)
	commitAndBegin(t, empty) // uses the admission of the BEGIN
	resume := cpu.saturate(n, admission.Request)

	if err := late.TransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
		t.Fatal(err)
	}
	n.awaitAdmissionWaiters(admission.Request, 1)
	if r := runTransMgr(t, empty, tds.TransMgr{Type: tds.TMRollback}); r.Err() != nil || empty.Transaction != 0 {
		t.Errorf("the end of an empty transaction got %+v", r)
	}
	resume()
	readSuccess(t, late)

	// A statement keeps the turn only if it follows within two seconds.
	for delay, want := range map[time.Duration]int{2*time.Second - 1: 0, 2 * time.Second: 1} {
		mustBegin(t, begun)
		due := time.Now().Add(delay)
		resume = cpu.saturate(n, admission.Request)
		pause(time.Until(due))
		sendBatch(t, begun, "SELECT 1")
		synctest.Wait()
		if got := n.srv.Admission.Status().Waiting[admission.Request]; got != want {
			t.Errorf("%d requests wait for admission %v after the BEGIN, want %d", got, delay, want)
		}
		resume()
		readSuccess(t, begun)
		runTransMgr(t, begun, tds.TransMgr{Type: tds.TMCommit})
	}
}

func TestCanceledWaitForAdmissionKeepsItsReset(t *testing.T) {
	inVirtualTime(t, testCanceledWaitForAdmissionKeepsItsReset)
}

func testCanceledWaitForAdmissionKeepsItsReset(t *testing.T) {
	s, cpu := &txServer{}, &scheduler{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		transactionPooled(2)(o)
		o.admission.Pass = cpu.pass
	})
	c := n.connect(credentials())
	mustBegin(t, c)
	commitAndBegin(t, c)
	cpu.saturate(n, admission.Request)
	if err := errors.Join(c.Batch("SELECT 1", tds.StatusReset), c.Attention()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := c.Read(); err != nil {
			t.Fatal(err)
		}
	}
	if c.Transaction != 0 {
		t.Error("the reset has not ended the transaction")
	}
}

func TestWaitForAdmissionFailsOnlyRequestsThatNeedAServer(t *testing.T) {
	inVirtualTime(t, testWaitForAdmissionFailsOnlyRequestsThatNeedAServer)
}

func testWaitForAdmissionFailsOnlyRequestsThatNeedAServer(t *testing.T) {
	cpu := &scheduler{}
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
		transactionPooled(2)(o)
		o.transaction.QueueTimeout, o.admission.Pass = time.Second, cpu.pass
	})
	queries, begins := n.connect(credentials()), n.connect(credentials())
	aborts := n.connect(credentials())
	query(t, aborts, "SET XACT_ABORT ON")
	mustBegin(t, aborts)
	commitAndBegin(t, aborts) // uses the admission of the BEGIN
	resume := cpu.saturate(n, admission.Request)
	sendBatch(t, aborts, "SELECT 1")
	sendBatch(t, queries, "SELECT 1")
	mustBegin(t, begins)
	r, err := queries.Read()
	if got := errorNumbers(r); err != nil || !slices.Equal(got, []int32{int32(refusal.QueueTimeout)}) || !strings.Contains(r.Err().Error(), "short of CPU") {
		t.Fatalf("the query got %v, %v", r.Err(), err)
	}
	n.awaitExtendedWaits(1)
	resume()
	readSuccess(t, aborts)
	query(t, queries, "SELECT 1")
}

func TestSaturatedNodeDoesNotDelaySessionPooling(t *testing.T) {
	inVirtualTime(t, testSaturatedNodeDoesNotDelaySessionPooling)
}

func testSaturatedNodeDoesNotDelaySessionPooling(t *testing.T) {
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
		for _, kind := range []admission.Kind{admission.Connection, admission.Login} {
			if name == "unencrypted" && kind == admission.Connection {
				continue // see TestUnencryptedLoginLearnsWhyItWasNotAdmitted
			}
			t.Run(name+"/"+kind.String(), func(t *testing.T) {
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
				if _, explained := n.srv.Find("", ByWait, 1, func(i Info) bool { return strings.Contains(i.Wait.Why, "short of CPU") }); explained != 2 {
					t.Errorf("%d of the 2 waiting logins show why they wait", explained)
				}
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
}

func TestUnencryptedLoginLearnsWhyItWasNotAdmitted(t *testing.T) {
	inVirtualTime(t, testUnencryptedLoginLearnsWhyItWasNotAdmitted)
}

func testUnencryptedLoginLearnsWhyItWasNotAdmitted(t *testing.T) {
	cpu := &scheduler{}
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
		transactionPooled(2)(o)
		o.loginTimeout, o.admission.Pass = 5*time.Second, cpu.pass
		o.tls, o.encryption = true, tds.OfferOptional
	})
	cpu.saturate(n, admission.Connection)
	cpu.exhaust(n, admission.Login)
	err := n.dial().Connect(credentials())
	if e, ok := errors.AsType[*tds.ServerError](err); !ok || e.Number != int32(refusal.QueueTimeout) || !strings.Contains(e.Text, "short of CPU") {
		t.Errorf("the login got %v", err)
	}
}

func TestNodeNearItsMemoryLimitRefusesOnlyNewWaiters(t *testing.T) {
	inVirtualTime(t, testNodeNearItsMemoryLimitRefusesOnlyNewWaiters)
}

func testNodeNearItsMemoryLimitRefusesOnlyNewWaiters(t *testing.T) {
	const limit = 100 << 20
	var inUse atomic.Int64
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
		transactionPooled(1)(o)
		o.admission.MemoryLimit, o.admission.MemoryInUse = limit, inUse.Load
	})
	holder, early, late := n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	query(t, holder, beginOnServer)
	query(t, holder, "SELECT 1")
	owner := admission.Owner{Bucket: "b1", Tenant: patience.Source{User: credentials().Login.UserName, Database: credentials().Login.Database}}
	for range 255 { // one fewer than may always wait
		n.srv.Admission.TakePlace(owner)
	}
	inUse.Store(limit)
	eventually(t, "the shortage is noticed", func() bool { return n.srv.Admission.Status().Short[admission.Memory] })

	sendBatch(t, early, "SELECT 'early'")
	eventually(t, "the memory is full", func() bool { return n.srv.Admission.Full(owner) })
	r, err := late.Query("SELECT 'late'")
	if got := errorNumbers(r); err != nil || !slices.Equal(got, []int32{int32(refusal.QueueFull)}) || !strings.Contains(r.Err().Error(), "add nodes or memory") {
		t.Fatalf("a new waiter got %v, %v", r.Err(), err)
	}
	n.setIgnoresErrors(true)
	if r, err := n.connect(credentials()).Query("DELETE t"); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.QueueFull)}) {
		t.Fatalf("a write that should keep waiting got %v, %v", r.Err(), err)
	}
	query(t, holder, "SELECT 2")
	query(t, holder, "COMMIT")
	readSuccess(t, early)

	n.srv.Admission.TakePlace(owner)
	eventually(t, "the connection is free", func() bool { return n.governor.Gauges.InUse() == 0 })
	query(t, late, "SELECT 'a request that need not wait'")
}
