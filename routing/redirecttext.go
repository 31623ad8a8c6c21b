package routing

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// maxShownRedirects limits the redirects in one message. SHOW REDIRECTS lists all.
const maxShownRedirects = 3

// String names both buckets, and the number of clients. Only the name is quoted, so that /health can omit it.
func (r Redirect) String() string {
	clients := plural.Count(r.Clients, "client")
	if r.OneNode {
		clients += " on this node"
	}
	if r.To == "" {
		return fmt.Sprintf("bucket %s, with %s, gets the new address %s without a pause of that bucket", r.From, clients, r.Address)
	}
	if r.Name == "" {
		return fmt.Sprintf("bucket %s, with %s, gets the address %s of bucket %s", r.From, clients, r.Address, r.To)
	}
	return fmt.Sprintf("%q, with %s, moves from bucket %s to bucket %s without a pause", r.Name, clients, r.From, r.To)
}

// DescribeRedirects returns one line for each of the first few redirects, and one that counts the others.
func DescribeRedirects(prefix string, all []Redirect) (lines []string) {
	for _, r := range all[:min(len(all), maxShownRedirects)] {
		lines = append(lines, prefix+r.String())
	}
	if more := len(all) - maxShownRedirects; more > 0 {
		lines = append(lines, fmt.Sprintf("%sand %d more, which SHOW REDIRECTS lists", prefix, more))
	}
	return lines
}

const (
	redirectsKey = "confirm_redirects"
	newHostsKey  = "confirm_new_hosts"
	// refusalText follows the key at the start of a RedirectError.
	refusalText = " is set, and clients could write to the wrong server"
)

// IsRefusal reports whether a message, which may be another node's, includes a [RedirectError].
func IsRefusal(message string) bool { return strings.Contains(message, refusalText) }

// RedirectError means that confirm_redirects or confirm_new_hosts has stopped a change. It lists the unconfirmed
// redirects and new hosts.
type RedirectError []Redirect

// Error suggests a reload of the whole fleet, because a confirmation on one node would split a tenant between servers.
func (e RedirectError) Error() string {
	var flags, arguments []string
	for _, r := range e[:min(len(e), maxShownRedirects)] {
		flags = append(flags, "--redirect "+shellWord(r.Token()))
		arguments = append(arguments, sqlquote.String(r.Token()))
	}
	key, others := newHostsKey, ""
	if slices.ContainsFunc(e, func(r Redirect) bool { return !r.newHost }) {
		key = redirectsKey
	}
	if len(e) > maxShownRedirects {
		others = ". Add every other value in the column confirmation of SHOW REDIRECTS to the same command"
	}
	return fmt.Sprintf("%s%s: %s. Correct that, or run `sluice reload --fleet` with %s added (in the console: FLEET RELOAD REDIRECT %s)%s",
		key, refusalText, strings.Join(DescribeRedirects("", e), "; "), strings.Join(flags, " "), strings.Join(arguments, ", "), others)
}

// shellWord quotes a text for a POSIX shell, if necessary.
func shellWord(text string) string {
	if strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:=/") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
