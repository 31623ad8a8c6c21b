package actor

// Reply answers one request. Any goroutine may call it, once, and it never blocks. An error means that
// the reply was not delivered, so any resource in it still belongs to the caller.
type Reply[R any] func(R) error

// ReplyTo returns a Reply that sends wrap(reply) to an actor. This is how one actor asks another. wrap
// runs on the goroutine that replies.
//
// A nil error means that the mailbox accepted the reply, but the asker may stop before it reads it. An
// actor that grants resources must therefore watch the asker. The asker should also watch the actor
// that it asked, which may stop without replying.
func ReplyTo[M, R any](to Ref[M], wrap func(R) M) Reply[R] {
	return func(r R) error { return to.Tell(wrap(r)) }
}
