package inspect

import "time"

const (
	// minPause is the shortest pause between two rounds.
	minPause = time.Second
	// queryTimeout limits the wait for a connection, and each query.
	queryTimeout = 5 * time.Second
	// pauseFactor is the shortest pause after a query, as a multiple of its duration.
	pauseFactor = 4
	// maxBackoff is the longest pause after failures.
	maxBackoff = 30 * time.Second
	// maxMisses is how many query results may fail to answer a question before that question stops triggering rounds.
	maxMisses = 6
)

// backoff returns the pause after n consecutive failures.
func backoff(n int) time.Duration {
	const maxDoublings = 8
	return min(minPause<<min(max(n-1, 0), maxDoublings), maxBackoff)
}

// pauseAfter returns the time from the end of a round to the next one. slowest is the duration of the round's
// slowest query, and failures the number of consecutive rounds that have failed.
func pauseAfter(slowest time.Duration, failures int) time.Duration {
	return max(pauseFactor*slowest, backoff(failures))
}
