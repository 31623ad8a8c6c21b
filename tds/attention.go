package tds

// AppendAttention appends an attention: a packet with a header and no payload
// (MS-TDS 2.2.1.7).
func AppendAttention(dst []byte) []byte {
	return Header{Type: PacketAttention, Status: StatusEOM, Length: HeaderSize, PacketID: 1}.Append(dst)
}
