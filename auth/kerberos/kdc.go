package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	nextKDCAfter = time.Second // how long to wait for a KDC before also trying the next one
	maxKDCs      = 8
	maxKDCReply  = 256 << 10
)

// Network is how an Account reaches KDCs. Tests replace it.
type Network interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

type systemNetwork struct {
	*net.Dialer
	*net.Resolver
}

// kdcs sends requests to the KDCs of one realm, over TCP: tickets with a PAC do not fit in a datagram.
type kdcs struct {
	network    Network
	realm      string
	configured []string
	preferred  atomic.Value // string: the KDC that answered last
	failing    atomic.Bool  // no KDC answered the last request
}

func (k *kdcs) addresses(ctx context.Context) ([]string, error) {
	var list []string
	for _, address := range k.configured {
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), "88")
		}
		list = append(list, address)
	}
	if len(list) == 0 {
		_, records, err := k.network.LookupSRV(ctx, "kerberos", "tcp", k.realm+".")
		if len(records) == 0 {
			return nil, errors.Join(errors.New("DNS has no SRV record for the realm"), err)
		}
		for _, r := range records {
			list = append(list, net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
		}
	}
	if last, ok := k.preferred.Load().(string); ok {
		if i := slices.Index(list, last); i > 0 {
			list[0], list[i] = list[i], list[0]
		}
	}
	return list[:min(len(list), maxKDCs)], nil
}

// send returns the first reply of any KDC. It starts the next attempt when one fails or is slow.
func (k *kdcs) send(ctx context.Context, request []byte) ([]byte, error) {
	addresses, err := k.addresses(ctx)
	if err != nil {
		return nil, k.unreachable(err)
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		address string
		reply   []byte
		err     error
	}
	results := make(chan result, len(addresses))
	for started, failed := 0, 0; ; {
		var slow <-chan time.Time
		if started < len(addresses) {
			address := addresses[started]
			attempts.Go(func() {
				reply, err := k.sendTo(ctx, address, request)
				results <- result{address, reply, err}
			})
			started, slow = started+1, time.After(nextKDCAfter)
		}
		select {
		case <-slow:
		case r := <-results:
			if r.err == nil {
				k.preferred.Store(r.address)
				k.failing.Store(false)
				return r.reply, nil
			}
			if failed++; failed == len(addresses) {
				return nil, k.unreachable(fmt.Errorf("%s: %w", r.address, r.err))
			}
		}
	}
}

func (k *kdcs) sendTo(ctx context.Context, address string, request []byte) ([]byte, error) {
	c, err := k.network.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxKDCReply {
		return nil, fmt.Errorf("a reply of %d bytes is too large", size)
	}
	reply := make([]byte, size)
	if _, err := io.ReadFull(c, reply); err != nil {
		return nil, err
	}
	if isUnavailable(reply) {
		return nil, errors.New("the KDC reports that it is unavailable")
	}
	return reply, nil
}

func (k *kdcs) unreachable(err error) *Error {
	k.failing.Store(true)
	return newError(KDCUnreachable, "no KDC of %s is reachable (%s); check the domain controllers and kerberos.kdcs", k.realm, strings.ReplaceAll(err.Error(), "\n", ": "))
}
