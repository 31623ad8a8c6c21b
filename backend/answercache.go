package backend

import (
	lru "github.com/hashicorp/golang-lru/v2"

	"sluice.internal/sluice.git/tds"
)

// The limits of recentAnswers.
const (
	maxRecentAnswers = 256
	maxCachedPayload = 2 << 10
)

type loginResponse struct {
	payload   string
	version   tds.Version
	askedSize int
}

// recentAnswers lets connections with the same login response share its texts, which saves about 400 bytes for each.
var recentAnswers, _ = lru.New[loginResponse, Answer](maxRecentAnswers) // fails only for sizes below 1

// sharedAnswer is parseLoginResponse. The caller may set the fields of the result, but must not modify what they refer to.
func sharedAnswer(payload []byte, v tds.Version, askedSize int) (*Answer, error) {
	key := loginResponse{string(payload), v, askedSize}
	if a, ok := recentAnswers.Get(key); ok {
		return &a, nil
	}
	a, err := parseLoginResponse(payload, v, askedSize)
	if err == nil && len(payload) <= maxCachedPayload {
		recentAnswers.Add(key, *a)
	}
	return a, err
}
