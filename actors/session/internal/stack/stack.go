// Package stack grows a new goroutine's stack before it does work that needs more than a goroutine
// starts with. Copying the stack is cheap then, and costly deep inside the work. A Pool reuses the goroutines.
package stack

// ForRequest makes room for serving a request. New goroutines are started after a slow response, after
// parking and for timers.
func ForRequest() { grow[[10 << 10]byte](false) }

// ForHandshake makes room for a client's handshake, up to its wait for admission.
func ForHandshake() { grow[[5 << 10]byte](false) }

//go:noinline
func grow[Room [5 << 10]byte | [10 << 10]byte](use bool) (sum byte) {
	if !use { // the function prologue has already grown the stack
		return 0
	}
	var room Room
	for i := range len(room) {
		room[i] = byte(i) + sum
		sum += room[i/2]
	}
	return sum
}
