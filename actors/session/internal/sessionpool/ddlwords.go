package sessionpool

// ddlScanner finds statements that may change stored code or the permission to read it, in a stream
// of bytes. It skips zero bytes, so it reads ASCII and UTF-16 at any offset, including dynamic SQL
// and parameters. It needs two words, such as ALTER PROCEDURE, because single ones are common in data.
type ddlScanner struct {
	word         uint64 // the last eight letters of the current word, in lower case
	verb         ddlVerb
	commentStart byte // the previous byte, if it may begin a comment
	// databases means that a match concerns a whole database, which need not be the current one.
	databases bool
}

// ddlVerb is the kind of statement that the previous words have begun.
type ddlVerb uint8

const (
	noVerb            ddlVerb = iota
	verbDefine                // CREATE, ALTER or DROP
	verbEnableDisable         // ENABLE or DISABLE
	verbPermission            // GRANT, DENY or REVOKE
	verbRestore               // RESTORE
	verbTable                 // CREATE, ALTER or DROP TABLE; the table's name follows
)

// pack packs the last eight letters of a word into the format of ddlScanner.word.
func pack(word string) (packed uint64) {
	for i := range len(word) {
		packed = packed<<8 | uint64(word[i])
	}
	return packed
}

func packAll(words ...string) map[uint64]bool {
	set := map[uint64]bool{}
	for _, w := range words {
		set[pack(w)] = true
	}
	return set
}

// secondWords lists, for each verb, the second words that complete a match.
var secondWords = [...]map[uint64]bool{
	verbDefine:        packAll("proc", "procedure", "trigger", "function", "view", "synonym", "schema", "assembly", "user", "role", "authorization", "database"),
	verbEnableDisable: packAll("trigger"),
	verbRestore:       packAll("database", "log"),
	verbPermission:    packAll("all", "alter", "connect", "control", "delete", "exec", "execute", "insert", "references", "select", "update", "view"),
}

var (
	wordCreate, wordAlter, wordDrop          = pack("create"), pack("alter"), pack("drop")
	wordEnable, wordDisable                  = pack("enable"), pack("disable")
	wordGrant, wordDeny, wordRevoke          = pack("grant"), pack("deny"), pack("revoke")
	wordTable, wordIf, wordExists            = pack("table"), pack("if"), pack("exists")
	wordRename, wordRoleMember               = pack("sp_rename"), pack("rolemember")
	wordRestore, wordDatabase                = pack("restore"), pack("database")
	wordRenameDB, wordAttach, wordAttachFile = pack("sp_renamedb"), pack("sp_attach_db"), pack("sp_attach_single_file_db")
)

// scan reads the next bytes of a request, and reports whether they complete a match.
func (d *ddlScanner) scan(b []byte) (found bool) {
	word := d.word
	for _, c := range b {
		switch {
		case c == 0:
		case (c|0x20)-'a' < 26:
			word = word<<8 | uint64(c|0x20)
		case c == '_':
			word = word<<8 | '_'
		case word == 0 && d.verb == noVerb:
		default:
			if word != 0 && d.endWord(word) || d.verb != noVerb && d.separator(c) {
				found, d.verb = true, noVerb
			}
			word = 0
		}
	}
	d.word = word
	return found
}

// end reports whether the end of a request completes a match.
func (d *ddlScanner) end() bool { return d.word != 0 && d.endWord(d.word) }

func (d *ddlScanner) endWord(word uint64) bool {
	after := d.verb
	switch d.commentStart = 0; {
	case word == wordRename, word == wordRoleMember:
		return true
	case word == wordRenameDB, word == wordAttach, word == wordAttachFile:
		d.databases = true
		return true
	case after == verbTable:
		return word != wordIf && word != wordExists
	case after == verbDefine && word == wordTable:
		d.verb = verbTable
	case after != noVerb && secondWords[after][word]:
		d.databases = d.databases || after == verbRestore || word == wordDatabase
		return true
	default:
		d.verb = verbOf(word)
	}
	return false
}

// verbOf returns the verb that a word ends with. It ignores the start of the word, because a
// parameter's length prefix may look like letters.
func verbOf(word uint64) ddlVerb {
	const four, five, six, seven = 1<<32 - 1, 1<<40 - 1, 1<<48 - 1, 1<<56 - 1
	switch {
	case word&six == wordCreate, word&five == wordAlter, word&four == wordDrop:
		return verbDefine
	case word&six == wordEnable, word&seven == wordDisable:
		return verbEnableDisable
	case word&five == wordGrant, word&four == wordDeny, word&six == wordRevoke:
		return verbPermission
	case word&seven == wordRestore:
		return verbRestore
	}
	return noVerb
}

// separator handles a non-letter byte after a verb, and reports whether it completes a match. The
// start of a SQL comment counts as a match, because the scanner cannot skip comments to find the
// second word.
func (d *ddlScanner) separator(c byte) bool {
	sign := d.commentStart
	switch d.commentStart = 0; {
	case sign == '/' && c == '*', sign == '-' && c == '-':
		return true
	case c == '/', c == '-':
		d.commentStart = c
	case c <= ' ', d.verb == verbTable && (c == '[' || c == '"'):
	case d.verb == verbTable && c != '#':
		return true
	default:
		d.verb = noVerb
	}
	return false
}
