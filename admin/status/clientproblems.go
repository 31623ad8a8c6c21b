package status

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/internal/stats/clienterrors"
)

// loginProblems returns a problem if the server rejects the bucket's own login.
func (b Bucket) loginProblems() []Problem {
	if b.Code == nil || b.Code.Status().RejectedUser == "" {
		return nil
	}
	text := "the server of bucket " + b.ID + " rejects the bucket's own login, without which transaction pooling inspects no transactions, and may pin clients. "
	return []Problem{{Kind: "bucket_login", Text: text + correctBucketLogin}}
}

// clientErrorProblem describes errors that clienterrors.Log.Failing has returned.
func clientErrorProblem(s clienterrors.Source) Problem {
	if s.Cause == clienterrors.ForcedEncryption {
		return Problem{Kind: "client_errors", Text: "clients with Encrypt=False reject the node's certificate, which they validate because a server forces encryption. " +
			`Set tls.cert_file to one that they trust, or set tls.mode to "on"; FLEET SHOW ERRORS has their addresses`}
	}
	who := strings.TrimSuffix("clients of bucket "+s.Bucket, " of bucket ")
	return Problem{Kind: "client_errors", Text: fmt.Sprintf("%s failed with %s at least %d times in the last minute; see FLEET SHOW ERRORS", who, s.Cause, clienterrors.Threshold)}
}
