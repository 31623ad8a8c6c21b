package serversession

// Export returns the protocol for another process of the node.
func (p Protocol) Export() [3]byte { return [3]byte{p.packetSize[0], p.packetSize[1], p.encoding} }

// ImportProtocol is the reverse of Protocol.Export.
func ImportProtocol(b [3]byte) Protocol { return Protocol{[2]byte(b[:2]), b[2]} }
