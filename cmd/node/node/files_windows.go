package node

// fileLimit is 0, because only memory limits the number of sockets on Windows.
func fileLimit() int { return 0 }
