package drain

// ExchangeBytes returns how many of the bytes sent to the client belong to its latest response.
func (s *State) ExchangeBytes(bytesOut uint64) uint64 { return bytesOut - s.bytesBefore }
