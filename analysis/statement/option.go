package statement

// Option is a session setting that SET, USE or a similar statement changes.
type Option uint8

// The options form three groups. Those up to ResultSetCaching are tracked ON/OFF flags.
// The next ones, up to OtherOption, are OFF at login and pin the client unless they are
// OFF (restorableExtraFlags are exempt). The rest have values and are tracked.
//
// These numbers are frozen: an upgrade passes them to the next
// version as bit positions in passed.Settings. So a new option goes directly before optionCount.
// If it is an ON/OFF flag, add it by name to the sets below, which select the groups by position.
const (
	AnsiNulls Option = iota
	AnsiPadding
	AnsiWarnings
	ArithAbort
	ArithIgnore
	ConcatNullYieldsNull
	NumericRoundAbort
	QuotedIdentifier
	CursorCloseOnCommit
	AnsiNullDfltOn
	AnsiNullDfltOff
	NoCount
	XactAbort
	ImplicitTransactions
	RemoteProcTransactions // no T-SQL function reports this option or the next one
	ResultSetCaching

	ForcePlan
	FmtOnly
	NoExec
	ParseOnly
	ShowplanAll
	ShowplanText
	ShowplanXML
	StatisticsIO
	StatisticsTime
	StatisticsProfile
	StatisticsXML
	NoBrowsetable
	FipsFlagger
	OtherOption // any option that this package does not know

	Isolation
	DateFirst
	DateFormat
	Language
	LockTimeout
	TextSize
	RowCount
	DeadlockPriority
	CostLimit
	ContextInfo
	SessionKeys
	Database
	optionCount
)

const (
	firstUntracked = ForcePlan
	firstValued    = Isolation
)

var optionNames = [optionCount]string{
	"ANSI_NULLS", "ANSI_PADDING", "ANSI_WARNINGS", "ARITHABORT", "ARITHIGNORE", "CONCAT_NULL_YIELDS_NULL", "NUMERIC_ROUNDABORT",
	"QUOTED_IDENTIFIER", "CURSOR_CLOSE_ON_COMMIT", "ANSI_NULL_DFLT_ON", "ANSI_NULL_DFLT_OFF", "NOCOUNT", "XACT_ABORT", "IMPLICIT_TRANSACTIONS",
	"REMOTE_PROC_TRANSACTIONS", "RESULT_SET_CACHING",
	"FORCEPLAN", "FMTONLY", "NOEXEC", "PARSEONLY", "SHOWPLAN_ALL", "SHOWPLAN_TEXT", "SHOWPLAN_XML",
	"STATISTICS IO", "STATISTICS TIME", "STATISTICS PROFILE", "STATISTICS XML", "NO_BROWSETABLE", "FIPS_FLAGGER", "OTHER",
	"TRANSACTION ISOLATION LEVEL", "DATEFIRST", "DATEFORMAT", "LANGUAGE", "LOCK_TIMEOUT", "TEXTSIZE", "ROWCOUNT", "DEADLOCK_PRIORITY", "QUERY_GOVERNOR_COST_LIMIT",
	"CONTEXT_INFO", "SESSION_CONTEXT", "DATABASE",
}

// String is the option's name in SET.
func (o Option) String() string {
	if o < optionCount {
		return optionNames[o]
	}
	return "unknown option"
}

// Options is a set of options.
type Options uint64

const (
	flagOptions      Options = 1<<firstValued - 1
	trackedFlags     Options = 1<<firstUntracked - 1
	offAtLogin               = flagOptions &^ trackedFlags
	untrackedOptions         = offAtLogin &^ restorableExtraFlags
	allOptions       Options = 1<<optionCount - 1

	// restorableExtraFlags are OFF at login and are restored like other flags,
	// because statements still run under them and return no extra result sets.
	restorableExtraFlags Options = 1<<ForcePlan | 1<<NoBrowsetable | 1<<StatisticsIO | 1<<StatisticsTime

	// ansiDefaults are the options that SET ANSI_DEFAULTS sets.
	ansiDefaults = 1<<AnsiNulls | 1<<AnsiPadding | 1<<AnsiWarnings | 1<<QuotedIdentifier | 1<<CursorCloseOnCommit |
		1<<AnsiNullDfltOn | 1<<ImplicitTransactions
	// noExecMask are the options under which statements are not executed.
	noExecMask = 1<<FmtOnly | 1<<NoExec | 1<<ParseOnly | 1<<ShowplanAll | 1<<ShowplanText | 1<<ShowplanXML
)

// Has reports whether o is in the set.
func (s Options) Has(o Option) bool { return s>>o&1 != 0 }

// Each calls f for each option of the set, in order.
func (s Options) Each(f func(Option)) {
	for o := Option(0); o < optionCount; o++ {
		if s.Has(o) {
			f(o)
		}
	}
}
