package node

import "testing"

// withAllClients admits clients until the node refuses one.
func withAllClients(u fileUse) fileUse {
	admission := clientAdmission{maxFiles: u.limit}
	for ; ; u.clients++ {
		if why, _ := admission.checkCapacity(u.clients, u.reservedForBackends()); why != nil {
			return u
		}
	}
}

func TestClientsLeaveDescriptorsForServers(t *testing.T) {
	if u := withAllClients(fileUse{limit: 65_535, maxBackends: 2000}); !u.coversAllLimits() {
		t.Errorf("the buckets cannot reach their limits: %+v", u)
	}
	if u := withAllClients(fileUse{limit: 20_000, maxBackends: 1_000_000}); u.clients < 19_200 {
		t.Errorf("large limits keep clients out: %+v", u)
	}
}

func TestBusyBucketsShareTheDescriptors(t *testing.T) {
	for _, limit := range []int{200, 600, 65_535} {
		u := withAllClients(fileUse{limit: limit, maxBackends: 100_000, buckets: 4})
		open := make([]int, u.buckets)
		for busy := range open {
			for range 100 {
				for i := range open[:busy+1] {
					ceiling := u.bucketCeiling(open[i])
					u.backends += ceiling - open[i]
					open[i] = ceiling
					if u.clients+u.backends+internalFiles > limit {
						t.Fatalf("too many descriptors: %+v", u)
					}
				}
			}
			if open[busy] < u.backends/u.buckets || withAllClients(u) != u {
				t.Errorf("connections %v of %+v", open, u)
			}
		}
	}
}
