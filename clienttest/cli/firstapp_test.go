//go:build clients

package cli

import (
	"testing"

	"github.com/iggykafka/gateway/clienttest/internal/firstapp"
)

func TestFirstApplication(t *testing.T) {
	firstapp.Run(t, "Hello.java", "java", "-cp", install(t, "4.4"))
}
