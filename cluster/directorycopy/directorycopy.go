// Package directorycopy transfers the tenant directory from a running node to a new one, which has no
// saved copy with which to detect an incomplete source.
package directorycopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/routing/directory"
)

// Topic is the topic of the calls. It includes the version of their format.
const Topic = "directory.v1"

// The first byte of a request says what it asks for. The reply to askOffer is a directory.Offer in
// JSON, or empty. The other replies are pages of directory.State.Export. An empty page ends it.
const askOffer, askFirstPage, askNextPage = 'o', 'f', 'n'

const (
	pageSize     = 4 << 20
	maxSize      = 256 << 20
	maxTransfers = 16 // unfinished transfers that a node remembers

	searchTimeout = 10 * time.Second // for any other node to respond
	fetchTimeout  = 30 * time.Second // for the transfers from all nodes together
)

// Handler serves Topic. state returns the node's directory, or nil if it has none to offer.
func Handler(state func() *directory.State) fleet.Handler {
	unsent, _ := lru.New[string, []byte](maxTransfers) // by caller; fails only if the size is not positive
	return func(_ context.Context, from string, request []byte) (rest []byte, err error) {
		switch s := state(); {
		case len(request) != 1:
			return nil, errors.New("invalid request")
		case s == nil:
			return nil, nil
		case request[0] == askOffer:
			return json.Marshal(s.Offer())
		case request[0] == askFirstPage:
			rest, err = s.Export()
		default:
			rest, _ = unsent.Get(from)
		}
		page := rest[:min(len(rest), pageSize)]
		unsent.Remove(from)
		if len(page) < len(rest) {
			unsent.Add(from, rest[len(page):])
		}
		return page, err
	}
}

// Fleet is the part of fleet.Calls that Fetch uses.
type Fleet interface {
	CallAll(ctx context.Context, topic string, payload []byte) []fleet.Result
	CallAgain(ctx context.Context, node fleet.Result, topic string, payload []byte) ([]byte, error)
}

// Fetch returns the mapping of the node that has read its source most recently, among those whose
// names are of the same kind as in own. It returns nil if no node offers one. If the mapping equals
// own, the copy has no data.
func Fetch(ctx context.Context, f Fleet, own directory.Offer) (*directory.Copy, error) {
	type source struct {
		fleet.Result
		offer directory.Offer
	}
	var sources []source
	for _, r := range askForOffers(ctx, f) {
		if s := (source{Result: r}); r.Decode(&s.offer) == nil && s.offer.Key == own.Key {
			sources = append(sources, s)
		}
	}
	slices.SortFunc(sources, func(a, b source) int { return b.offer.Read.Compare(a.offer.Read) })
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	var failures error
	for _, s := range sources {
		if s.offer.SameNames(own) {
			return &directory.Copy{Offer: s.offer}, nil
		}
		data, err := download(ctx, f, s.Result)
		if err == nil {
			return &directory.Copy{Offer: s.offer, Data: data}, nil
		}
		failures = errors.Join(failures, fmt.Errorf("%s: %w", s.Node, err))
	}
	return nil, failures
}

// askForOffers calls the other nodes.
func askForOffers(ctx context.Context, f Fleet) []fleet.Result {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	return fleet.AskOthers(ctx, f.CallAll, Topic, []byte{askOffer})
}

func download(ctx context.Context, f Fleet, node fleet.Result) (data []byte, _ error) {
	for request := byte(askFirstPage); len(data) <= maxSize; request = askNextPage {
		page, err := f.CallAgain(ctx, node, Topic, []byte{request})
		switch {
		case err != nil:
			return nil, err
		case len(page) > 0:
			data = append(data, page...)
		case len(data) == 0:
			return nil, errors.New("it no longer has a directory")
		default:
			return data, nil
		}
	}
	return nil, fmt.Errorf("its compressed names exceed %d MiB", maxSize>>20)
}
