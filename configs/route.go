package configs

import (
	"fmt"
	"slices"
	"strings"
)

// Login is the part of a LOGIN7 message that routing looks at.
type Login struct {
	ServerName string
	Database   string
	User       string
	AppName    string
	ReadOnly   bool // application intent read-only
	// UserAlias is DOMAIN\user for a verified Windows account, whose User is user@REALM.
	UserAlias string
}

// AppliesToAlias reports whether a user pattern should also be matched against a Windows account's
// alias, DOMAIN\user. The pattern must contain a backslash. Otherwise the pattern corp*, meant for
// SQL logins, would match every account of the domain CORP.
func AppliesToAlias(pattern, alias string) bool { return alias != "" && strings.Contains(pattern, `\`) }

// UsesLists reports whether logins are routed by the buckets' database lists and ids.
func (c *Config) UsesLists() bool {
	return or(c.CombineRoutes, c.Directory.Enabled()) || !slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Bucket != "" })
}

// onlyBucketTakesAll reports whether the only bucket gets all logins, as if it were default_bucket.
func (c *Config) onlyBucketTakesAll() bool {
	return len(c.Buckets) == 1 && c.DefaultBucket == "" && c.UsesLists() && !c.Directory.Enabled()
}

// OnlyBucket returns the bucket that gets all logins because there is no other, or "".
func (c *Config) OnlyBucket() string {
	if !c.onlyBucketTakesAll() || c.leftoverBucket {
		return ""
	}
	return c.Buckets[0].ID
}

// Follow prepares c to replace the old configuration in a reload.
//
// The only bucket of a configuration normally gets all logins. If the reload has removed all other
// buckets, Follow turns that off and adds a warning to c. Otherwise a removed bucket's clients
// could reach a database of the same name on the wrong server.
func (c *Config) Follow(old *Config) {
	if c == old {
		return
	}
	c.leftoverBucket = c.onlyBucketTakesAll() && (len(old.Buckets) > 1 || old.leftoverBucket)
	if c.leftoverBucket {
		c.Warnings = append(c.Warnings, fmt.Sprintf("bucket %s is the only one left: until the node restarts, it accepts only logins for its own id and databases; set default_bucket to send it all logins", c.Buckets[0].ID))
	}
}

// Matches reports whether l meets every condition of r.
func (r Route) Matches(l Login) bool {
	intentMatches := r.ReadOnly == nil || *r.ReadOnly == l.ReadOnly
	return intentMatches && matchOrUnset(r.ServerName, l.ServerName) && matchOrUnset(r.Database, l.Database) &&
		r.matchesUser(l) && matchOrUnset(r.AppName, l.AppName)
}

func (r Route) matchesUser(l Login) bool {
	return matchOrUnset(r.User, l.User) || AppliesToAlias(r.User, l.UserAlias) && matchOrUnset(r.User, l.UserAlias)
}

// AppliesTo reports whether the options of r can apply to clients of a bucket.
func (r Route) AppliesTo(bucket string) bool {
	return r.Bucket == "" || strings.EqualFold(r.Bucket, bucket)
}

func (r Route) hasOptions() bool {
	return r.Pooling != "" || r.Pins != nil || r.IgnoresErrors != nil || r.Timeouts != Timeouts{}
}

func (r Route) catchesAll() bool {
	return r.ServerName == "" && r.Database == "" && r.User == "" && r.AppName == "" && r.ReadOnly == nil
}

// matchOrUnset reports whether pattern is empty or matches s. Like SQL Server, it ignores trailing
// spaces; otherwise a user could bypass a rule by appending one.
func matchOrUnset(pattern, s string) bool {
	return pattern == "" || MatchPattern([]rune(NormalizePattern(pattern)), []rune(NormalizePattern(s)))
}

// MatchPattern matches * and ? in time proportional to len(pattern)*len(s): it
// backtracks only to the last star.
func MatchPattern(pattern, s []rune) bool {
	p, i := 0, 0
	star, retry := -1, 0
	for i < len(s) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, retry = p, i
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == s[i]):
			p++
			i++
		case star >= 0:
			retry++
			p, i = star+1, retry
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}

// NormalizePattern prepares a pattern or a name for MatchPattern.
func NormalizePattern(s string) string { return strings.ToLower(strings.TrimRight(s, " ")) }
