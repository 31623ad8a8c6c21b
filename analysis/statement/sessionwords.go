package statement

// sessionWord is a set of meanings that names have in a query of the system views of sessions.
type sessionWord uint16

const (
	wordHost    = sessionWord(LoginHostName)
	wordProgram = sessionWord(LoginAppName)
	wordProcess = sessionWord(LoginProcessID)
)

const (
	wordLoginTime sessionWord = 1 << (columnShift + iota)
	wordUser                  // another column that tells users apart, or shows where they work
	wordSessionID
	wordActivity // a column or view that describes load, waits or locks
	wordCount
	wordSessionView
	wordConnectionView

	loginValueWords = wordHost | wordProgram | wordProcess
	userWords       = loginValueWords | wordUser
)

// SessionViews are the lower-case names of the system views that have a row for each session. Do not
// modify the list.
var SessionViews = []string{"sysprocesses", "dm_exec_sessions", "dm_exec_connections"}

var sessionWords = [...]struct {
	name    string
	meaning sessionWord
}{
	{"SYSPROCESSES", wordSessionView},
	{"DM_EXEC_SESSIONS", wordSessionView},
	{"DM_EXEC_CONNECTIONS", wordConnectionView},
	{"SPID", wordSessionID},
	{"SESSION_ID", wordSessionID},
	{"LOGIN_TIME", wordLoginTime},
	{"COUNT", wordCount},
	{"COUNT_BIG", wordCount},
	{"HOSTNAME", wordHost},
	{"HOST_NAME", wordHost},
	{"PROGRAM_NAME", wordProgram},
	{"HOSTPROCESS", wordProcess},
	{"HOST_PROCESS_ID", wordProcess},

	{"LOGINAME", wordUser},
	{"LOGIN_NAME", wordUser},
	{"ORIGINAL_LOGIN_NAME", wordUser},
	{"NT_USERNAME", wordUser},
	{"NT_USER_NAME", wordUser},
	{"NET_ADDRESS", wordUser},
	{"CLIENT_NET_ADDRESS", wordUser},
	{"DBID", wordUser},
	{"DATABASE_ID", wordUser},
	{"CONTEXT_INFO", wordUser},

	{"BLOCKED", wordActivity},
	{"BLOCKING_SESSION_ID", wordActivity},
	{"WAITTIME", wordActivity},
	{"WAIT_TIME", wordActivity},
	{"WAITTYPE", wordActivity},
	{"WAIT_TYPE", wordActivity},
	{"LASTWAITTYPE", wordActivity},
	{"WAITRESOURCE", wordActivity},
	{"OPEN_TRAN", wordActivity},
	{"OPEN_TRANSACTION_COUNT", wordActivity},
	{"CPU", wordActivity},
	{"CPU_TIME", wordActivity},
	{"PHYSICAL_IO", wordActivity},
	{"LOGICAL_READS", wordActivity},
	{"MEMUSAGE", wordActivity},
	{"MEMORY_USAGE", wordActivity},
	{"SQL_HANDLE", wordActivity},
	{"MOST_RECENT_SQL_HANDLE", wordActivity},
	{"DM_EXEC_REQUESTS", wordActivity},
	{"DM_OS_WAITING_TASKS", wordActivity},
	{"DM_TRAN_SESSION_TRANSACTIONS", wordActivity},
}

// sessionWordLengths has, for the low five bits of a first letter, one bit for the length of each word.
// It rejects most names of ordinary queries without a comparison.
var sessionWordLengths = func() (lengths [32]uint32) {
	for _, w := range sessionWords {
		lengths[w.name[0]%32] |= 1 << len(w.name)
	}
	return lengths
}()

func sessionWordOf(t *token) sessionWord {
	if !t.isName() || len(t.text) == 0 || sessionWordLengths[t.text[0]%32]>>(len(t.text)/2)&1 == 0 {
		return 0
	}
	for i := range sessionWords {
		if w := &sessionWords[i]; len(t.text) == 2*len(w.name) && equalsWord(t.text, w.name) {
			return w.meaning
		}
	}
	return 0
}
