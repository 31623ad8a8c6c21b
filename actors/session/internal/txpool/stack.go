package txpool

// growStack grows a new goroutine's stack before it serves a request, which needs more than a
// goroutine starts with. Copying the stack is cheap now, and costly deep inside the request. New
// goroutines are started after a slow response (client.Conn.Watch), after parking and for timers.
//
//go:noinline
func growStack(use bool) (sum byte) {
	if !use { // the function prologue has already grown the stack
		return 0
	}
	var room [10 << 10]byte
	for i := range room {
		room[i] = byte(i) + sum
		sum += room[i/2]
	}
	return sum
}
