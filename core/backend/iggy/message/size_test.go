package message

import (
	"encoding/binary"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
)

func TestFixedHeaderSizeIsThatOfTheSDKsHeader(t *testing.T) {
	require.Equal(t, binary.Size(iggcon.MessageHeader{}), fixedHeaderSize)
}
