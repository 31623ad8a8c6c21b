package statement

import (
	"strconv"
	"strings"
)

// The count of a lock's pin is an upper bound. Every call that may have taken a session-owned lock
// raises it, and only a certain release lowers it. Any doubt makes the pin uncertain, so that
// APPLOCK_MODE decides.

// lockOwner is the argument @LockOwner.
type lockOwner uint8

const (
	ownerUnknown lockOwner = iota
	ownerSession
	ownerTransaction // the lock ends with its transaction, and needs no pin
)

// ownerOf classifies the argument. ok is false if the call was not parsed completely.
func ownerOf(a *argument, ok bool) lockOwner {
	s, _ := a.text()
	switch s = strings.TrimRight(s, " "); {
	case !ok:
	case a == nil || equalFold(s, "Transaction"):
		return ownerTransaction
	case equalFold(s, "Session"):
		return ownerSession
	}
	return ownerUnknown
}

// getAppLock analyzes sp_getapplock.
func (p *lockStatus) getAppLock(sc *scope, args []argument, ok bool) {
	owner := ownerOf(findArgument(args, "@LockOwner", 2), ok)
	if owner == ownerTransaction {
		return
	}
	name, exact := lockName(sc, findArgument(args, "@Resource", 0))
	// The probe query sees only the locks of the current database and of the principal "public".
	principal := findArgument(args, "@DbPrincipal", 4)
	role, _ := principal.text()
	isPublic := principal == nil || role == "public"
	visible := ok && exact && sc.runsInSessionDatabase(sc.callee) && isPublic
	sc.addEvent(event{kind: pinWithStatus, reason: AppLock, name: name, cond: owner == ownerUnknown, inCurrentDB: visible})
	p.noteLockStatusStored(sc)
}

// releaseAppLock analyzes sp_releaseapplock, which must run as often as sp_getapplock did.
func releaseAppLock(sc *scope, args []argument, ok bool) {
	resource := findArgument(args, "@Resource", 0)
	name, _ := lockName(sc, resource)
	e := event{kind: pinMayHaveEnded, reason: AppLock, name: name, exact: true}
	switch owner := ownerOf(findArgument(args, "@LockOwner", 1), ok); {
	case owner == ownerUnknown:
		sc.addEvent(e)
	case owner == ownerSession && resource != nil:
		sc.notePinEnded(e)
	}
}

// lockName returns the pin name for the argument @Resource. "" stands for an unknown lock; see
// State.pinEndedBy. exact means that the name, as a Unicode literal, identifies the lock on the server,
// which compares names as binary values.
func lockName(sc *scope, a *argument) (name string, exact bool) {
	if a != nil && a.value.kind == tokVar {
		return lockParameterNamed(sc, &a.value)
	}
	name, ok := a.text()
	if !ok || isLockParameter(name) {
		return "", false
	}
	sameBytes := isASCII(name) || a.value.unicode && isVerbatimSafe(name) // other strings depend on a code page
	printable := !strings.ContainsFunc(name, func(c rune) bool { return c < ' ' })
	return truncateName(name), sameBytes && printable && name == truncateName(name) && a.value.origin != fromUnpadded
}

// lockParameter is a procedure's parameter that names a lock. The procedure's summary serves all
// calls, so it has the parameter in place of the name, and each call supplies its argument.
type lockParameter struct {
	name           string
	position, size uint8 // size is the length of the longest value that arrives unchanged
}

// pinName encodes p as the name of an event. No other lock's name begins with NUL.
func (p lockParameter) pinName() string { return string([]byte{0, p.position, p.size}) + p.name }

func isLockParameter(pinName string) bool { return strings.HasPrefix(pinName, "\x00") }

func parseLockParameter(pinName string) lockParameter {
	return lockParameter{name: pinName[3:], position: pinName[1], size: pinName[2]}
}

// hasLockParameter reports whether the name of the state is a lockParameter.
func (k stateKey) hasLockParameter() bool { return k.reason == AppLock && isLockParameter(k.name) }

// lockParameterNamed is lockName for a variable. The name is unknown unless the variable is a
// parameter of the module that r analyzes, and keeps its value.
func lockParameterNamed(sc *scope, variable *token) (name string, exact bool) {
	if !sc.isModule || sc.level > 0 {
		return "", false
	}
	u, ok := sc.params.use(variable, sc.lex.b)
	base, length, _ := strings.Cut(strings.TrimSuffix(u.typ, ")"), "(")
	size, err := strconv.ParseUint(strings.Replace(length, "max", "8000", 1), 10, 16)
	isString := err == nil && (base == "varchar" || base == "nvarchar")
	if !ok || !isString || u.assignedAt != neverAssigned || u.position > 0xFF {
		return "", false
	}
	return lockParameter{u.name, uint8(u.position), uint8(min(size, maxName))}.pinName(), true
}

// bindLock replaces the lockParameter in an event of a called procedure by the call's argument.
func bindLock(sc *scope, e *event, args []argument) {
	p := parseLockParameter(e.name)
	a := findArgument(args, p.name, int(p.position))
	sc.bind(a)
	name, exact := lockName(sc, a)
	switch {
	case isLockParameter(name): // the caller passes on a parameter of its own
		own := parseLockParameter(name)
		own.size = min(own.size, p.size)
		e.name = own.pinName()
	case exact && isASCII(name) && len(name) <= int(p.size):
		e.name = name
	default:
		e.name, e.inCurrentDB = "", false
	}
}

// bindCalleeLock is bindLock for the current call. The arguments of an RPC have not arrived yet, so
// there the event is left to bindPendingArguments.
func bindCalleeLock(sc *scope, e *event) {
	if sc.stmt != kwExec {
		sc.argumentsPending = true
		return
	}
	bindLock(sc, e, sc.calleeArguments())
}

// calleeArguments returns the complete arguments of the current EXEC.
func (sc *scope) calleeArguments() []argument {
	args, ok := parseArguments(nil, sc.toks[sc.firstArgToken:sc.n])
	if (!ok || sc.truncated) && len(args) > 0 {
		args = args[:len(args)-1] // the last argument may be incomplete
	}
	return args
}

// bindPendingArguments completes the events and assignments that depend on an RPC's arguments.
func bindPendingArguments(sc *scope, args []argument) {
	if !sc.argumentsPending {
		return
	}
	sc.argumentsPending = false
	bindPendingAssignments(sc, args)
	for i := range sc.v.events {
		if e := &sc.v.events[i]; (stateKey{e.reason, e.name}).hasLockParameter() {
			bindLock(sc, e, args)
		}
	}
}
