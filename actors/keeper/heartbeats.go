package keeper

import "sluice.internal/sluice.git/limits"

// AskHeartbeats returns a message that asks a witness for the latest heartbeat of each session. Pass the
// reply to [Heartbeats]. The message changes nothing in the witness, because it names no epoch and no
// missing session. Witnesses of all releases answer it.
func AskHeartbeats() []byte {
	b, _ := limits.EncodeMsg(limits.AskReport{}) // cannot fail: the message is empty
	return append([]byte{tagMsg}, b...)
}

// Heartbeats returns the sequence number of each session's heartbeat, if msg is a heartbeat or a
// witness's report. For any other message it returns nil.
func Heartbeats(msg []byte) map[limits.Session]uint64 {
	switch m := decodeLimitsMsg(msg).(type) {
	case limits.Heartbeat:
		return map[limits.Session]uint64{m.Session: m.Seq}
	case limits.Report:
		all := map[limits.Session]uint64{}
		for s, p := range m.Promises {
			all[s] = p.Seq
		}
		return all
	default:
		return nil
	}
}
