package load

import (
	"cmp"
	"math"
	"slices"
)

// clientsPerBucket distributes clients among buckets by weight, with the largest remainder method, and
// returns the count for each.
func clientsPerBucket(clients int, buckets []Bucket) []int {
	sum := 0.0
	for _, b := range buckets {
		sum += b.Weight
	}
	counts, remainders := make([]int, len(buckets)), make([]float64, len(buckets))
	order := make([]int, len(buckets))
	left := clients
	for i, b := range buckets {
		exact := float64(clients) * b.Weight / sum
		counts[i], remainders[i], order[i] = int(math.Floor(exact)), exact-math.Floor(exact), i
		left -= counts[i]
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(remainders[b], remainders[a]) })
	for i := range left {
		counts[order[i%len(order)]]++
	}
	return counts
}

// assignBuckets returns the bucket of every client. Consecutive clients
// have different buckets as far as the weights allow.
func assignBuckets(clients int, buckets []Bucket) []int {
	want := clientsPerBucket(clients, buckets)
	got := make([]int, len(buckets))
	homes := make([]int, clients)
	for i := range homes {
		best, most := -1, math.Inf(-1)
		for b := range buckets {
			if got[b] == want[b] {
				continue
			}
			// How far the bucket is behind its share of the clients so far.
			behind := float64(want[b])*float64(i+1)/float64(clients) - float64(got[b])
			if behind > most {
				best, most = b, behind
			}
		}
		homes[i] = best
		got[best]++
	}
	return homes
}
