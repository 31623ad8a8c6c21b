// Package history keeps a day of each bucket's use, and predicts the waits that another limit would have caused. It does
// no I/O, and reads no clock.
//
// A node passes ten samples per second to a [Day]. [Merge] adds the nodes' [Series] to a [Timeline], which answers for
// the fleet. DESIGN.md explains the prediction.
package history
