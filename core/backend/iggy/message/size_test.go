package message

import (
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
)

func TestFixedHeaderSizeIsThatOfTheSDK(t *testing.T) {
	require.Equal(t, iggcon.MessageHeaderSize, fixedHeaderSize)
}
