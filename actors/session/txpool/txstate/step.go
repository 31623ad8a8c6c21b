package txstate

import "sluice.internal/sluice.git/actors/bucket"

// Step applies an event, and returns the resulting decision.
func (m *Machine) Step(e Event) Decision {
	switch e.Kind {
	case EvRequest:
		return m.onRequest(e)
	case EvGranted:
		return m.onGranted()
	case EvRefused:
		return m.onRefused()
	case EvReady:
		return m.onReady(e)
	case EvUnready:
		return m.onUnready()
	case EvNotRun:
		return m.onNotRun(e)
	case EvAnswered, EvDone:
		return m.onDone(e)
	case EvResponseRead:
		if m.stage == Running {
			m.stage = Concluding
		}
	case EvBegan:
		m.tran, m.deferred = e.Transaction, false
		m.begun = m.stage == Preparing
		if m.begun {
			m.unannounced = e.Unannounced
		}
	case EvEnded:
		m.tran = 0
		m.deferred = false
		m.begun = false
	case EvDeferred:
		m.deferred = true
	case EvDeferredAgain:
		m.onDeferredAgain()
	case EvFoundEnded:
		m.onFoundEnded()
	case EvAbandoned:
		return m.onAbandoned()
	case EvReset:
		return m.onReset()
	case EvWritten:
		return m.onWritten()
	case EvAttention:
		return m.onAttention()
	case EvDiscarded:
		m.attentionPending = m.attentionPending || m.stage == Running
	case EvLeft:
		return m.onLeft()
	case EvDied:
		return m.onDied()
	case EvClosed:
		m.stage, m.clientGone = Over, true
	case EvPostponed:
		return m.onPostponed()
	case EvSetAside:
		return m.onSetAside()
	case EvHoldOver, EvUnpinned:
		return m.releaseIfUnneeded(e.Kind)
	}
	return Decision{}
}

// release returns a Decision to release the backend, if there is one, and then perform the given
// action. A failing backend is closed and a suspect one is cleaned, even if the caller proposes to
// reuse it. A transaction that was begun only for the current request becomes deferred again.
func (m *Machine) release(how bucket.GiveBack, then Action) Decision {
	if m.begun {
		m.tran = 0
		m.unannounced = false
		m.begun = false
		m.deferred = true
		m.suspect = true // cleaning rolls back the transaction on that backend
	}
	switch {
	case m.failing:
		how = bucket.Broken
	case m.suspect && how != bucket.Broken:
		how = bucket.Used
	}
	had := m.hasBackend
	m.hasBackend = false
	m.inIdentityHold = false
	m.suspect = false
	m.failing = false
	return Decision{Act: then, Release: had, How: how}
}

// end ends the session.
func (m *Machine) end(how bucket.GiveBack, then Action) Decision {
	m.stage = Over
	return m.release(how, then)
}

func (m *Machine) onRequest(e Event) Decision {
	switch {
	case m.stage != Idle:
		return Decision{}
	case e.Ignored && !(e.Bulk && m.hasBackend): // a server that waits for bulk rows must get the message
		return Decision{Act: ActIgnored}
	case e.Transaction != 0 && e.Transaction != m.tran:
		return Decision{Act: ActStray}
	case e.Bulk && !m.hasBackend:
		return m.end(bucket.Used, ActProtocol)
	}
	m.attentionPending = false
	m.completes = e.Completes
	m.hadBackend = m.hasBackend
	if m.hasBackend {
		m.stage = Preparing
		return Decision{Act: ActPrepare}
	}
	m.stage = Waiting
	return Decision{Act: ActAcquire}
}

func (m *Machine) onGranted() Decision {
	if m.stage != Waiting {
		return Decision{Release: true, How: bucket.Unused}
	}
	m.hasBackend = true
	switch {
	case m.clientGone:
		return m.end(bucket.Unused, ActEnd)
	case m.attentionPending:
		return m.drop(bucket.Unused)
	}
	m.stage = Preparing
	return Decision{Act: ActPrepare}
}

func (m *Machine) onRefused() Decision {
	switch {
	case m.stage != Waiting:
		return Decision{}
	case m.clientGone:
		return m.end(bucket.Unused, ActEnd)
	case m.attentionPending:
		return m.drop(bucket.Unused)
	}
	m.stage = Replying
	return Decision{Act: ActRefuse}
}

// drop abandons a request that was cancelled before it was sent.
func (m *Machine) drop(how bucket.GiveBack) Decision {
	m.stage, m.attentionPending = Replying, false
	if m.hadBackend && m.hasBackend && (m.pinned || !m.begun) {
		m.begun = false
		return Decision{Act: ActDropped}
	}
	return m.release(how, ActDropped)
}

func (m *Machine) onReady(e Event) Decision {
	how := bucket.Known
	if e.Interrupted || m.clientGone && m.hadBackend {
		how = bucket.Used
	}
	switch {
	case m.stage != Preparing:
		return Decision{}
	case m.clientGone:
		return m.end(how, ActEnd)
	case m.attentionPending:
		return m.drop(how)
	}
	m.stage, m.inIdentityHold = Running, false
	return Decision{Act: ActSend}
}

// onUnready asks for another backend, unless the failed one held the client's state. The caller limits the attempts.
func (m *Machine) onUnready() Decision {
	switch {
	case m.stage != Preparing:
		return Decision{}
	case m.clientGone:
		return m.end(bucket.Broken, ActEnd)
	case m.hadBackend && !m.Free():
		return m.end(bucket.Broken, ActCut)
	case m.attentionPending:
		m.hadBackend = false
		return m.drop(bucket.Broken)
	}
	m.hadBackend = false
	m.stage = Waiting
	return m.release(bucket.Broken, ActAcquire)
}

// onNotRun retries a request on another backend, unless the failed one held the client's state.
func (m *Machine) onNotRun(e Event) Decision {
	if m.stage != Running {
		return Decision{}
	}
	m.stage, m.attentionPending = Preparing, m.attentionPending || e.Cancelled
	if m.hadBackend && !m.clientGone {
		return m.end(bucket.Broken, ActCut)
	}
	return m.onUnready()
}

// onDone applies the backend's Fate after a response.
func (m *Machine) onDone(e Event) Decision {
	unexpectedDone := e.Kind == EvDone && m.stage != Running && m.stage != Concluding
	if unexpectedDone || e.Kind == EvAnswered && m.stage != Preparing {
		return Decision{}
	}
	fate := fates[m.Fate(&e)]
	if fate.ends {
		return m.end(fate.how, ActEnd)
	}
	m.stage = Replying
	m.pinned = e.Pinned
	m.inIdentityHold = e.AwaitsNext
	m.begun = false
	if e.Kind == EvDone {
		m.unannounced = e.Unannounced
		m.suspect = e.Suspect
		m.failing = e.Failing
	}
	if !fate.releases {
		return Decision{}
	}
	return m.release(fate.how, ActNone)
}

// onWritten ends the request after its response has been sent, unless an attention is unacknowledged.
func (m *Machine) onWritten() Decision {
	switch {
	case m.stage != Replying:
		return Decision{}
	case m.clientGone:
		return m.end(bucket.Used, ActEnd)
	case m.attentionPending: // another EvWritten follows once the attention is acknowledged
		m.attentionPending = false
		return Decision{Act: ActAck}
	}
	m.stage = Idle
	return Decision{}
}

func (m *Machine) onAttention() Decision {
	switch m.stage {
	case Idle:
		return Decision{Act: ActAck}
	case Running:
		m.attentionPending = m.attentionPending || m.completes
		if !m.attentionPending { // otherwise onWritten acknowledges it
			return Decision{Act: ActForward}
		}
	case Waiting:
		if !m.attentionPending && !m.clientGone {
			m.attentionPending = true
			return Decision{Act: ActWithdraw}
		}
	case Preparing, Concluding:
		m.attentionPending = true
		return Decision{Act: ActBreakOff}
	case Replying:
		m.attentionPending = true
	}
	return Decision{}
}

func (m *Machine) onLeft() Decision {
	if m.clientGone || m.stage == Over {
		return Decision{}
	}
	m.clientGone = true
	switch m.stage {
	case Idle:
		return m.end(bucket.Used, ActEnd)
	case Waiting:
		if !m.attentionPending { // otherwise the request has already been withdrawn
			return Decision{Act: ActWithdraw}
		}
	case Preparing, Concluding:
		return Decision{Act: ActBreakOff}
	case Running:
		return Decision{Act: ActDiscard}
	}
	return Decision{}
}

// onDied handles the loss of an idle client's backend. During a request, the response reader detects it.
func (m *Machine) onDied() Decision {
	switch {
	case m.stage != Idle || !m.hasBackend:
		return Decision{}
	case m.Free(): // a later request is refused if it reads a value that was lost with the backend
		return m.release(bucket.Broken, ActNone)
	}
	return m.end(bucket.Broken, ActCut)
}

// onReset handles a client's reset that reached no server. The backend is released, and with it
// the client's transaction and state.
func (m *Machine) onReset() Decision {
	if m.stage != Idle {
		return Decision{}
	}
	m.deferred = false
	if !m.hasBackend {
		return Decision{}
	}
	m.tran = 0
	m.unannounced = false
	m.pinned = false
	return m.release(bucket.Used, ActNone)
}

// onDeferredAgain records that an idle client's transaction was released: it has ended on the server, but
// stays open for the client.
func (m *Machine) onDeferredAgain() {
	if m.stage != Idle || !m.Open() {
		return
	}
	m.onFoundEnded()
	m.deferred = true
	m.inIdentityHold = false
}

// onFoundEnded forgets the server's transaction. Probes of the session's state were postponed during
// the transaction, so the client counts as pinned until EvUnpinned.
func (m *Machine) onFoundEnded() {
	if !m.Open() {
		return
	}
	m.tran = 0
	m.unannounced = false
	m.pinned = true
}

// onAbandoned forgets the server's transaction, and closes its backend. In the prepare step, EvUnready must follow to close it.
func (m *Machine) onAbandoned() Decision {
	m.onFoundEnded()
	m.pinned = false
	m.begun = false
	if m.stage == Preparing {
		return Decision{}
	}
	return m.release(bucket.Broken, ActNone)
}

// onPostponed releases a backend that holds no state of the client, and asks for another.
func (m *Machine) onPostponed() Decision {
	if m.stage != Preparing || m.clientGone || m.attentionPending {
		return m.onReady(Event{Interrupted: true})
	}
	m.stage, m.hadBackend = Waiting, false
	return m.release(bucket.Used, ActAcquire)
}

// onSetAside returns to the prepare step, so that the client's own attention no longer reaches the server. The client
// has nothing on the backend that it needs.
func (m *Machine) onSetAside() Decision {
	if m.stage != Preparing && m.stage != Running || !m.Wanted() {
		return Decision{}
	}
	m.stage, m.hadBackend = Preparing, false
	return Decision{Act: ActSetAside}
}

// releaseIfUnneeded releases the backend of an idle client once neither a pin nor the identity hold keeps
// it.
func (m *Machine) releaseIfUnneeded(ended Kind) Decision {
	if m.stage != Idle || !m.hasBackend {
		return Decision{}
	}
	m.pinned = m.pinned && ended != EvUnpinned
	if m.inIdentityHold != (ended == EvHoldOver) || !m.Free() {
		return Decision{}
	}
	return m.release(bucket.Known, ActNone)
}
