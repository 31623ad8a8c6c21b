package console

import (
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// Caller identifies an operator to other nodes, for fleet calls that are not console commands.
type Caller struct {
	User  string `json:"user"`
	Rank  int    `json:"rank"`
	Token []byte `json:"token,omitempty"` // digest of admin.token, if User is status.HTTPUser
}

// NewCaller returns the Caller for an operator who was authenticated with the admin settings a.
func NewCaller(a configs.Admin, who, role string) Caller {
	c := Caller{User: who, Rank: ranks[role]}
	if who == status.HTTPUser {
		c.Token = tokenDigest(a)
	}
	return c
}

// Has reports whether the caller has the given role on this node. a is this node's admin
// configuration. FLEET commands use the same rule; see request.rankIn.
func (c Caller) Has(a configs.Admin, role string) bool {
	return request{User: c.User, Rank: c.Rank, Token: c.Token}.rankIn(a) >= ranks[role]
}
