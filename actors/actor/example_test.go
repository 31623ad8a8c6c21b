package actor_test

import (
	"context"
	"fmt"

	"sluice.internal/sluice.git/actors/actor"
)

// Msg is the sealed set of messages a counter understands.
type Msg interface{ counterMsg() }

// Add adds N to the sum.
type Add struct{ N int }

// Get asks for the sum.
type Get struct{ Reply actor.Reply[int] }

func (Add) counterMsg() {}
func (Get) counterMsg() {}

type counter struct{ sum int }

func (k *counter) Receive(_ *actor.Context[Msg], m Msg) {
	switch m := m.(type) {
	case Add:
		k.sum += m.N
	case Get:
		_ = m.Reply(k.sum) // an error only means that the asker has stopped waiting
	}
}

func Example() {
	ctx := context.Background()
	sys := actor.NewSystem()
	ref := actor.Spawn(sys, "counter", func() actor.Actor[Msg] { return new(counter) }, actor.With(actor.Mailbox(16)))

	for n := range 4 {
		if err := ref.Tell(Add{n}); err != nil {
			fmt.Println("refused:", err)
		}
	}
	sum := make(chan int, 1)
	if err := ref.Tell(Get{func(n int) error { sum <- n; return nil }}); err != nil {
		fmt.Println("refused:", err)
	}
	fmt.Println(<-sum)

	fmt.Println(sys.Shutdown(ctx, nil))
	fmt.Println(ref.Tell(Add{1}))
	// Output:
	// 6
	// <nil>
	// actor: stopped
}
