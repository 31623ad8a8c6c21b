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

var sessionWords = newWordTable(map[sessionWord]string{
	wordSessionView:    "SYSPROCESSES DM_EXEC_SESSIONS",
	wordConnectionView: "DM_EXEC_CONNECTIONS",
	wordSessionID:      "SPID SESSION_ID",
	wordLoginTime:      "LOGIN_TIME",
	wordCount:          "COUNT COUNT_BIG",
	wordHost:           "HOSTNAME HOST_NAME",
	wordProgram:        "PROGRAM_NAME",
	wordProcess:        "HOSTPROCESS HOST_PROCESS_ID",
	wordUser: `LOGINAME LOGIN_NAME ORIGINAL_LOGIN_NAME NT_USERNAME NT_USER_NAME NET_ADDRESS CLIENT_NET_ADDRESS DBID
		DATABASE_ID CONTEXT_INFO`,
	wordActivity: `BLOCKED BLOCKING_SESSION_ID WAITTIME WAIT_TIME WAITTYPE WAIT_TYPE LASTWAITTYPE WAITRESOURCE
		OPEN_TRAN OPEN_TRANSACTION_COUNT CPU CPU_TIME PHYSICAL_IO LOGICAL_READS MEMUSAGE MEMORY_USAGE
		SQL_HANDLE MOST_RECENT_SQL_HANDLE DM_EXEC_REQUESTS DM_OS_WAITING_TASKS DM_TRAN_SESSION_TRANSACTIONS`,
})

func sessionWordOf(t *token) sessionWord {
	if !t.isName() {
		return 0
	}
	return sessionWords.find(t.text)
}
