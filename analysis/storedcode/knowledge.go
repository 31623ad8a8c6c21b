package storedcode

import "sluice.internal/sluice.git/analysis/statement"

// knowledge says whether a lookup or a search could read the code. Only codeRead proves anything. The
// values ascend, so a result that depends on several others has their minimum.
type knowledge uint8

const (
	// codeUnknown means that the server has not answered, or has rejected the query. Callers keep their
	// connections, and the query is repeated.
	codeUnknown knowledge = iota
	// codeHidden means that the server has answered, but withholds the code from the login.
	codeHidden
	codeRead
)

// result is what a lookup has found.
type result struct {
	module       *statement.Module // nil until the code is summarized, or if that has failed
	analysis     *analysis         // for sharing in a codeSet; nil if the summary depends on code outside the manifest
	footprints   *footprints       // nil unless the lookup asks for footprints, and its code was read
	dependencies dependencies
	provisional  bool      // the result may become outdated without a code change, as after a GRANT
	foreign      bool      // the code reaches another database
	knowledge    knowledge // of the name's own definitions, and once it is summarized, of all code that it reaches
}
