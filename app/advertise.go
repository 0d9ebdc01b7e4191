package app

import (
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/security/authorizer"
)

// checkAdvertised rejects a listener that finds its advertised address at run time, if that conflicts with another
// section of the configuration. The error has a line for each such listener. The server checks the rest.
func (c Config) checkAdvertised() (err error) {
	for _, l := range c.Server.All() {
		var conflict string
		switch learns := l.Advertise == server.AdvertiseFromHTTP; {
		case c.ScaleOut.Enabled && l.AdvertisesDynamically():
			conflict = "scale_out.enabled, because the other gateways advertise this one too"
		case learns && c.Iggy.Standby:
			conflict = "iggy.standby, because a gateway that takes over would have no address"
		case learns && c.Authorization.Authorizer != authorizer.None:
			conflict = "an authorizer, because anyone could redirect the clients"
		default:
			continue
		}
		err = errors.Join(err, fmt.Errorf("%sadvertise: %s does not work with %s; set it to host:port", l.Section, l.Advertise, conflict))
	}
	return err
}
