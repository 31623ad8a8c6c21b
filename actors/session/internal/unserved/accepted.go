package unserved

import (
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
)

// Options that no server has seen are replayed before every later request of their client. A value that the server
// rejects would fail all of those, so the node adopts only values that are known to be valid. The analyzer checks the
// ranges of numbers and keywords. This file covers what depends on the server.

// languages maps the official names in sys.syslanguages to their aliases, from Microsoft's documentation of PARSE.
var languages = map[string]string{
	"us_english": "English", "Deutsch": "German", "Français": "French", "日本語": "Japanese", "Dansk": "Danish",
	"Español": "Spanish", "Italiano": "Italian", "Nederlands": "Dutch", "Norsk": "Norwegian", "Português": "Portuguese",
	"Suomi": "Finnish", "Svenska": "Swedish", "čeština": "Czech", "magyar": "Hungarian", "polski": "Polish",
	"română": "Romanian", "hrvatski": "Croatian", "slovenčina": "Slovak", "slovenski": "Slovenian", "ελληνικά": "Greek",
	"български": "Bulgarian", "русский": "Russian", "Türkçe": "Turkish", "British": "British English", "eesti": "Estonian",
	"latviešu": "Latvian", "lietuvių": "Lithuanian", "Português (Brasil)": "Brazilian", "繁體中文": "Traditional Chinese",
	"한국어": "Korean", "简体中文": "Simplified Chinese", "Arabic": "Arabic", "ไทย": "Thai",
}

// officialLanguage returns the name that SQL Server reports for a language, or "" if the language is unknown. That
// spelling is valid under every collation.
func officialLanguage(name string) string {
	for official, alias := range languages {
		if strings.EqualFold(name, official) || strings.EqualFold(name, alias) {
			return official
		}
	}
	return ""
}

// Completed returns verdict v of a whole batch, with the options that are certain if none of its statements fails, such as
// those in a TRY block. before holds the client's settings. The result holds only for SQL Server.
func Completed(text []byte, v *statement.Verdict, before *statement.Settings) *statement.Verdict {
	const setByProcedures = 1<<statement.ContextInfo | 1<<statement.SessionKeys
	unknown := v.Changes() & v.Settings.Unknown() &^ setByProcedures
	if unknown == 0 || text == nil {
		return v
	}
	completed := *v
	completed.Settings = v.Settings.Adopt(statement.Judge{Completes: true}.Batch(text, true, *before).Settings, unknown)
	return &completed
}

// Accepted returns the settings after a batch with verdict v that no server has run. ok is false unless the server is known
// to accept them. before holds the client's settings, and base those of a new login. sqlServer means that the server behaves
// like SQL Server; others may lack its languages.
func Accepted(v *statement.Verdict, before, base *statement.Settings, sqlServer bool) (after statement.Settings, ok bool) {
	after = v.Settings
	if v.Changes().Has(statement.ResultSetCaching) { // only Azure Synapse has this option
		return after, false
	}
	if !v.Changes().Has(statement.Language) {
		return after, true
	}
	name := after.Language()
	if name != "" && (name == before.Language() || name == base.Language()) {
		return after, true
	}
	name = officialLanguage(name)
	return after.WithLanguage(name), name != "" && (sqlServer || name == base.Language())
}
