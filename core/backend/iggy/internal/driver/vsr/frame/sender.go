package frame

import "encoding/binary"

// SetSender replaces the sender of a sealed request.
func SetSender(request []byte, from Sender) {
	copy(request[requestClientAt:], from.Client[:])
	binary.LittleEndian.PutUint64(request[requestNumberAt:], from.Number)
	binary.LittleEndian.PutUint64(request[requestSessionAt:], from.Session)
}
