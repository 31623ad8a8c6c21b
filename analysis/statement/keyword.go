package statement

import (
	"slices"

	"sluice.internal/sluice.git/analysis/utf16word"
)

// keyword is a word of T-SQL that this package recognizes.
type keyword uint8

func (k keyword) in(set ...keyword) bool { return slices.Contains(set, k) }

// Words that start a statement, or appear to. They are reserved, so a name
// with the same spelling must be delimited.
const (
	noKeyword keyword = iota
	kwAlter
	kwBackup
	kwBegin
	kwBreak
	kwBulk
	kwCheckpoint
	kwClose
	kwCommit
	kwContinue
	kwCreate
	kwDBCC
	kwDeallocate
	kwDeclare
	kwDelete
	kwDeny
	kwDrop
	kwElse
	kwEnd
	kwExec
	kwFetch
	kwGoto
	kwGrant
	kwIf
	kwInsert
	kwKill
	kwMerge
	kwOpen
	kwPrint
	kwRaiserror
	kwReadtext
	kwReconfigure
	kwRestore
	kwReturn
	kwRevert
	kwRevoke
	kwRollback
	kwSave
	kwSelect
	kwSet
	kwSetuser
	kwShutdown
	kwThrow // not reserved, but after a condition THROW cannot be a name
	kwTruncate
	kwUpdate
	kwUpdatetext
	kwUse
	kwWaitfor
	kwWhile
	kwWritetext
	lastStarter

	// Words that matter only in certain positions.
	kwAs
	kwCall
	kwCase
	kwCatch
	kwConversation
	kwCursor
	kwDatabase
	kwDefault
	kwDialog
	kwDistributed
	kwFor
	kwFunction
	kwInto
	kwKey
	kwLevel
	kwLocal
	kwGlobal
	kwNull
	kwOff
	kwOn
	kwOr
	kwProcedure
	kwStatistics
	kwTable
	kwTo
	kwFrom
	kwTransaction
	kwTrigger
	kwTry
	kwValues
	kwView
	kwWith // the first of canStartStatement
	kwAdd
	kwDisable
	kwEnable
	kwGet
	kwMove
	kwReceive
	kwSend // the last of canStartStatement
	kwExists
	kwIs
	kwNot
	kwObjectID
	kwRand

	// Functions that read a value left by an earlier statement.
	kwLastRowCount // @@ROWCOUNT, ROWCOUNT_BIG
	kwLastError    // @@ERROR
	kwLastIdentity
	kwScopeIdentity
	kwLastFetch  // @@FETCH_STATUS
	kwLastCursor // @@CURSOR_ROWS
)

var keywordWords = map[string]keyword{
	"ALTER": kwAlter, "BACKUP": kwBackup, "BEGIN": kwBegin, "BREAK": kwBreak, "BULK": kwBulk, "CHECKPOINT": kwCheckpoint, "CLOSE": kwClose,
	"COMMIT": kwCommit, "CONTINUE": kwContinue, "CREATE": kwCreate, "DBCC": kwDBCC, "DEALLOCATE": kwDeallocate, "DECLARE": kwDeclare,
	"DELETE": kwDelete, "DENY": kwDeny, "DROP": kwDrop, "ELSE": kwElse, "END": kwEnd, "EXEC": kwExec, "EXECUTE": kwExec, "FETCH": kwFetch,
	"GOTO": kwGoto, "GRANT": kwGrant, "IF": kwIf, "INSERT": kwInsert, "KILL": kwKill, "MERGE": kwMerge, "OPEN": kwOpen, "PRINT": kwPrint,
	"RAISERROR": kwRaiserror, "READTEXT": kwReadtext, "RECONFIGURE": kwReconfigure, "RESTORE": kwRestore, "RETURN": kwReturn,
	"REVERT": kwRevert, "REVOKE": kwRevoke, "ROLLBACK": kwRollback, "SAVE": kwSave, "SELECT": kwSelect, "SET": kwSet, "SETUSER": kwSetuser,
	"SHUTDOWN": kwShutdown, "THROW": kwThrow, "TRUNCATE": kwTruncate, "UPDATE": kwUpdate, "UPDATETEXT": kwUpdatetext, "USE": kwUse,
	"WAITFOR": kwWaitfor, "WHILE": kwWhile, "WRITETEXT": kwWritetext, "DUMP": kwBackup, "LOAD": kwRestore,

	"AS": kwAs, "CALL": kwCall, "CASE": kwCase, "CATCH": kwCatch, "CONVERSATION": kwConversation, "CURSOR": kwCursor,
	"DATABASE": kwDatabase, "DEFAULT": kwDefault, "DIALOG": kwDialog, "DISTRIBUTED": kwDistributed, "FOR": kwFor, "FUNCTION": kwFunction,
	"INTO": kwInto, "KEY": kwKey, "LEVEL": kwLevel, "LOCAL": kwLocal, "GLOBAL": kwGlobal, "NULL": kwNull, "OFF": kwOff,
	"ON": kwOn, "OR": kwOr, "PROC": kwProcedure, "PROCEDURE": kwProcedure, "STATISTICS": kwStatistics, "TABLE": kwTable, "TO": kwTo,
	"FROM": kwFrom, "TRAN": kwTransaction, "TRANSACTION": kwTransaction, "TRIGGER": kwTrigger, "TRY": kwTry, "VALUES": kwValues,
	"VIEW": kwView, "WITH": kwWith, "ADD": kwAdd, "DISABLE": kwDisable, "ENABLE": kwEnable, "GET": kwGet, "MOVE": kwMove,
	"RECEIVE": kwReceive, "SEND": kwSend, "EXISTS": kwExists, "IS": kwIs, "NOT": kwNot, "OBJECT_ID": kwObjectID,

	"@@ROWCOUNT": kwLastRowCount, "ROWCOUNT_BIG": kwLastRowCount, "@@ERROR": kwLastError, "@@IDENTITY": kwLastIdentity,
	"SCOPE_IDENTITY": kwScopeIdentity, "@@FETCH_STATUS": kwLastFetch, "@@CURSOR_ROWS": kwLastCursor, "RAND": kwRand,
}

// wordKey packs the last keyLength characters of an ASCII word, in upper case. It identifies a shorter word.
type wordKey uint64

const (
	keyLength = 9
	hashBits  = 12
)

func (k wordKey) with(upperCase byte) wordKey { return k<<7 | wordKey(upperCase) }

func (k wordKey) hash() uint64 { return uint64(k) * 0x9E3779B97F4A7C15 >> (64 - hashBits) }

// keyOf returns the key that the lexer computes for a word.
func keyOf(word string) (k wordKey) {
	for i := range len(word) {
		k = k.with(upper[word[i]])
	}
	return k
}

type keywordEntry struct {
	key  wordKey
	kw   keyword
	word string
}

const keywordSlots = 1024

// keywordTable is an open-addressing hash table of keywordWords.
var keywordTable = func() (t [keywordSlots]keywordEntry) {
	for w, k := range keywordWords {
		at := keyOf(w).hash() % keywordSlots
		for t[at].kw != noKeyword {
			at = (at + 1) % keywordSlots
		}
		t[at] = keywordEntry{keyOf(w), k, w}
	}
	return t
}()

// lookup returns the keyword of an ASCII word, or noKeyword.
func lookup(key wordKey, text []byte) keyword {
	for at := key.hash() % keywordSlots; keywordTable[at].kw != noKeyword; at = (at + 1) % keywordSlots {
		e := &keywordTable[at]
		if e.key == key && (len(text) < 2*keyLength || equalsWord(text, e.word)) {
			return e.kw
		}
	}
	return noKeyword
}

// equalsWord reports whether UTF-16LE text equals an ASCII word, ignoring case.
func equalsWord(text []byte, word string) bool { return utf16word.Equal(text, word) }
