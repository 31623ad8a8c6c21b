package session

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session/txpool"
)

// clientFields declares what becomes of each field of a client when it passes to another process.
//
//	passed   It is in passed.Client. If it is a struct, its own fields must be declared too.
//	local    The receiver derives it, or it belongs to one process or to statistics.
//	unused   It has no meaning while the client is idle without a backend.
var clientFields = map[string]struct{ passed, local, unused string }{
	"session.Session":          {"conn", "owner id srv state ticket", "pending rejection"},
	"session.identifiedClient": {"mapped", "member holder", ""},
	"credential.Identity":      {"Name Alias Foreign Key Groups", "", ""},

	"client.Conn": {
		"Profile Wire Pass mark tran phaseStart times drain", "Usage timeouts mu traits phase movable parking service",
		"Pins closed gone timeoutEnforced messagesDelivered obstacle pendingOutcome cause watch",
	},
	"unserved.Mark":      {"cause lost idle refusals lock resultRetry stateRetry firstSave identity calls work", "", ""},
	"unserved.work":      {"retry shape named abort inTransaction opens savepoints nested assumesAbort over inherited refused", "", ""},
	"unserved.call":      {"text retry", "", ""},
	"unserved.names":     {"hashes all", "", ""},
	"client.Profile":     {"acceptedAt packetSize hello", "host owner socket bucket terms greeted", ""},
	"client.handshake":   {"from lane user database app host names process version quirks readOnly security", "hasLogin", "asksMARS"},
	"client.sharedNames": {"server userAlias", "", ""},
	"client.Wire":        {"stream requests bytesOut", "profile link", "backlog stalledAt timeoutError errorSent served writingAt"},
	"client.Pass":        {"places", "conn passedEpoch", ""},
	"client.places":      {"all hasHome current finishing", "", ""},

	"client.finishingTransaction": {"descriptor", "", "serverID"},

	"client.transactionClock": {"began", "", ""},
	"packets.Conn":            {"taken", "conn raw", "buf from to"},
	"gate.Place":              {"Name Local", "", ""},
	"driver.Quirks":           {"BeginsByText Fatal Drain", "Library", ""},
	"phase.Times":             {"Idle Busy InTransaction Pinned", "", ""},
	"drain.State":             {"stateful lastStep", "bytesBefore", "active identityHoldEnd"},

	"mars.Lane": {"mars", "Conn writeMu", "lease branch writes answered blocked closed served turn stream since unreadPacket writeDeadline readDeadline"},
	"mars.Conn": {
		"main framed branchRan branchWrote rowCount lost state", "client memory frames sendMu mu changed",
		"head receiving parkingCanceled paused contended flushing allowsBranches branchLeases streams waiting branches control advancedAt buffered err",
	},
	"mars.Lost":     {"Identity Count", "", ""},
	"smp.State":     {"sessions", "MaxSessions", ""},
	"smp.session":   {"id sides", "", ""},
	"smp.sideState": {"seq window consumed fin", "", ""},

	"txpool.Client": {
		"conn login control machine state code recovery handles tran resets sharesFrom raised alias",
		"settings owner resumableLease timer resetHistory admissionUnused inheritsExtension nextStartsIdentityHold", "lease listedAsReclaimable",
	},
	"txpool.control":         {"machine", "mu admissionWait", "lease waiting branchState sent attentionPending querying hasDeadline graceGiven queued stopped broken"},
	"txpool.raisedReasons":   {"adopted", "offered", ""},
	"txpool.clientAlias":     {"Alias history", "returned", ""},
	"spidalias.Alias":        {"number", "bucket generation", ""},
	"spidrules.History":      {"FetchedByProgram SentBack", "", ""},
	"txpool.resets":          {"count pending rare", "usedTables", ""},
	"txpool.rareResetState":  {"rolledBack", "inserts", ""},
	"txpool.backendLogin":    {"Login answer", "governor digest storedLoginID", "pending"},
	"txpool.loginResponse":   {"features checksum protocol shareable", "", ""},
	"clientstate.Login":      {"Login Own", "Policy Key", ""},
	"loginvalues.Own":        {"host process", "opensWithHostName detect", ""},
	"serversession.Login":    {"Format Traits Recovers Mapped Base", "Tool", ""},
	"serversession.Protocol": {"packetSize encoding", "", ""},
	"response.Format":        {"Version ColumnEncryption SensitivityRank", "", ""},
	"backend.Traits":         {"Silent Uncounted OneLevel Contextless Keyless Seedless Keeps Lasting LastingInside", "", ""},
	"storedcode.Client":      {"", "view counted LogonChecked", "event version analyzedAt callsUnsearched callsPartial spidSilenced pending holder hiddenCalls"},
	"txstate.Machine": {
		"deferred", "", "tran stage hasBackend hadBackend unannounced begun pinned inIdentityHold suspect failing attentionPending completes clientGone",
	},

	"clientstate.State":         {"login machine session values announces doubt inferred own reclaimed raised calls", "readPauses", "server idleSince identityHoldEnd revision obstacle parseFailed"},
	"clientstate.announcements": {"seen missed", "", ""},
	"statement.State":           {"Settings", "", "pins cursorTriggers"},
	"statement.Settings": {
		"known on unknown lockTimeout textSize rowCount costLimit isolation dateFirst dateFormat deadlock database language contextInfo keys", "", "",
	},
	"lastvalues.Client":        {"lasting requestSeq saved writes pastEffects last", "", "queueSkips holdEndedEarly"},
	"lastvalues.lastingValue":  {"version value unsaved partial", "", "overPlaceholder"},
	"lastvalues.lastStatement": {"rows tooManyRows failed raised failure", "", ""},
	"deferred.Transaction":     {"client began requested", "", "server"},
	"deferred.options":         {"isolation name released inspected", "", ""},
	"clientrecovery.Session":   {"key sentSettings seq unrecoverable recovered resend pendingReset", "", ""},

	"clientstate.calls":       {"rare", "code", ""},
	"clientstate.rareState":   {"tables", "", "calls"},
	"clientstate.Tables":      {"Saved UsedLate ProvedFor", "History Listed Options Proof WorkingMemory", "UnderCursors fallbacks Failure Delay Saving Yielded"},
	"clientstate.SavedTables": {"Copy", "ID Memory pins", ""}, // of each pin, only the name and the digest pass
	"statement.TableNames":    {"sorted all", "", ""},
	"tablestore.Subject":      {"Address Product Login Format", "", ""},
	"savedtables.Format":      {"Version Encryption", "", ""},
	"savedtables.Copy":        {"format tables", "", ""},
	"savedtables.savedTable":  {"provedTable create load index columns chunks inserts counter advance", "", ""},
	"savedtables.provedTable": {"name digest measure source maxSize features", "", ""},
	"savedtables.chunk":       {"rows size data digest", "", ""},

	"prepared.Handles":       {"Server held last detail", "store", "bound"},
	"prepared.heldHandle":    {"number bound stmt copies", "", ""},
	"prepared.binding":       {"database ansiNulls quoted", "", ""},
	"prepared.Statement":     {"PreparedText prepareForm", "hash refs sessionRefs next", ""},
	"statement.PreparedText": {"Params Text", "cachedEffects names footprint fullFootprint", ""},
	"prepared.prepareForm":   {"noParams call cursor scroll concur", "", ""},
	"prepared.handleDetail":  {"cursors", "uses bytes", ""},
	"prepared.cursorColumns": {"byHandle", "cost", ""},
	"prepared.keptColumns":   {"Columns", "", "open"},
	"tds.Columns":            {"rules", "", ""},
	"tds.columnRule":         {"form size", "", ""},
}

func TestEveryFieldOfAClientIsPassedOrLocal(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	var visit func(reflect.Type)
	visit = func(typ reflect.Type) {
		if slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, typ.Kind()) {
			visit(typ.Elem())
		}
		if typ.Kind() != reflect.Struct || seen[typ.String()] {
			return
		}
		seen[typ.String()] = true
		own, declared := strings.HasPrefix(typ.PkgPath(), "sluice."), clientFields[typ.String()]
		names := strings.Fields(declared.passed + " " + declared.local + " " + declared.unused)
		for f := range typ.Fields() {
			if !own || slices.Contains(strings.Fields(declared.passed), f.Name) { // atomic.Pointer and unique.Handle contain own types
				visit(f.Type)
			} else if !slices.Contains(names, f.Name) {
				t.Errorf("an upgrade would lose %v.%s: add it to passed.Client if the client needs it, and declare it in clientFields", typ, f.Name)
			}
		}
		for _, name := range names {
			if _, ok := typ.FieldByName(name); !ok {
				t.Errorf("%v has no field %s", typ, name)
			}
		}
	}
	visit(reflect.TypeFor[Session]())
	visit(reflect.TypeFor[identifiedClient]())
	visit(reflect.TypeFor[txpool.Client]())
	for name := range clientFields {
		if !seen[name] {
			t.Errorf("no client has a %s", name)
		}
	}
}
