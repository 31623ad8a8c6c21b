package main

import "time"

// broken returns a scenario's fleet with the deliberate defect of --break. Defects that are not
// settings are injected by the scenario's run function.
func broken(s scenario) fleet {
	f := s.fleet
	switch s.name {
	case "baseline":
		f.limit += 5
	case "burst":
		f.set = append(f.set, "proxy.max_queue_size=20")
	case "steady":
		f.set = append(f.set, "tls.mode=on")
	case "instance":
		f.slotTimeout = 45 * time.Second
	case "redis":
		f.witnesses = 0
	case "uneven":
		f.limit -= f.limit / 5
	}
	return f
}
