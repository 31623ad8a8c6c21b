package console

import (
	"crypto/sha256"
	"crypto/subtle"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// Caller identifies an operator to other nodes.
type Caller struct {
	User  string `json:"user"`
	Rank  int    `json:"rank"`
	Token []byte `json:"token,omitempty"` // digest of admin.token, if User is status.HTTPUser
}

// NewCaller returns the Caller for an operator who was authenticated with the admin settings a.
func NewCaller(a configs.Admin, who, role string) Caller { return callerWithRank(a, who, ranks[role]) }

func callerWithRank(a configs.Admin, who string, rank int) Caller {
	c := Caller{User: who, Rank: rank}
	if who == status.HTTPUser {
		c.Token = tokenDigest(a)
	}
	return c
}

// Has reports whether the caller has the given role on this node. a is this node's admin configuration.
func (c Caller) Has(a configs.Admin, role string) bool { return c.rankIn(a) >= ranks[role] }

func tokenDigest(a configs.Admin) []byte {
	sum := sha256.Sum256([]byte(a.Token.Reveal()))
	return sum[:]
}

// rankIn returns the rank that this node grants to the caller. a is this node's admin
// configuration. A console user gets the lower of two ranks: the one in a, and the one on the sending
// node. An HTTP caller keeps its rank if both nodes have the same admin.token. Anyone else gets 0.
func (c Caller) rankIn(a configs.Admin) int {
	if c.User == status.HTTPUser && subtle.ConstantTimeCompare(c.Token, tokenDigest(a)) == 1 {
		return c.Rank
	}
	for _, u := range a.Users {
		if strings.EqualFold(u.User, c.User) {
			return min(c.Rank, rankOf(u))
		}
	}
	return 0
}
