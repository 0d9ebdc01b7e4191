package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/url"
	"strings"

	"github.com/apache/iggy/foreign/go/client/tcp"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

const iggyScheme = "iggy://"

// iggyServer is an Iggy server under the load of a native client: what a gateway
// in front of it is compared with.
type iggyServer struct{ addr, user, password string }

// parseIggy reads iggy://user:password@host:port; without a user it takes the
// defaults of a fresh server.
func parseIggy(address string) (*iggyServer, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil, fmt.Errorf("invalid Iggy address %q; expected iggy://user:password@host:port", address)
	}
	s := &iggyServer{addr: u.Host, user: "iggy", password: "iggy"}
	if u.User != nil {
		s.user = u.User.Username()
		s.password, _ = u.User.Password()
	}
	return s, nil
}

// dial returns a client that has logged in. Nobody closes the SDK's clients for
// it: the caller does.
func (s *iggyServer) dial() (*tcp.IggyTcpClient, error) {
	protocol, err := s.detect()
	if err != nil {
		return nil, err
	}
	if _, old := protocol().(iggy08); !old {
		return nil, fmt.Errorf("the Iggy server at %s is newer than 0.8, which Iggy's Go SDK requires; use -only throughput -client prepared", s.addr)
	}
	c, err := tcp.NewIggyTcpClient(tcp.WithServerAddress(s.addr))
	if err != nil {
		return nil, err
	}
	if _, err := c.LoginUser(s.user, s.password); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

const iggyStream = "bench"

// topic creates a topic in the stream of this program.
func (s *iggyServer) topic(partitions int) (name string, drop func(), err error) {
	c, err := s.connect(1 << 10)
	if err != nil {
		return "", nil, err
	}
	name = newTopicName()
	if _, err = c.call(iggyCreateStream, appendIggyName(nil, iggyStream)); err == nil || errors.Is(err, errIggyStreamExists) {
		_, err = c.call(iggyCreateTopic, c.protocol.newTopic(name, uint32(partitions)))
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("create an Iggy topic: %w", err), c.Close())
	}
	return name, func() {
		_, _ = c.call(iggyDeleteTopic, appendIggyTopic(nil, name))
		_ = c.Close()
	}, nil
}

// iggySDKClient uses Iggy's Go SDK, with as many messages in a request as a Kafka client puts in a batch.
type iggySDKClient struct{}

// sdkWorker handles each batch of the shares with do. A login blocks the server for tens of milliseconds, so it is part of the setup.
func sdkWorker(t *target, w workload, shares []share, do func(*tcp.IggyTcpClient, span) error) (worker, error) {
	c, err := t.iggy.dial()
	if err != nil {
		return worker{}, err
	}
	spans := w.spans(shares)
	return worker{close: func() { _ = c.Close() }, run: func(ctx context.Context) error {
		for _, s := range spans {
			if err := cmp.Or(do(c, s), ctx.Err()); err != nil {
				return err
			}
		}
		return nil
	}}, nil
}

func (iggySDKClient) producer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	payload := randomBytes(w.size)
	var messages []iggcon.IggyMessage
	return sdkWorker(t, w, shares, func(c *tcp.IggyTcpClient, s span) error {
		messages = messages[:0]
		for range s.records {
			messages = append(messages, iggcon.IggyMessage{Header: iggcon.NewMessageHeader(iggcon.MessageID{}, uint32(w.size), 0), Payload: payload})
		}
		return c.SendMessages(iggyName(iggyStream), iggyName(w.topic), iggcon.PartitionId(uint32(s.partition)), messages)
	})
}

func (iggySDKClient) consumer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	return sdkWorker(t, w, shares, func(c *tcp.IggyTcpClient, s span) error {
		for partition := uint32(s.partition); s.records > 0; {
			polled, err := c.PollMessages(iggyName(iggyStream), iggyName(w.topic), iggcon.DefaultConsumer(),
				iggcon.OffsetPollingStrategy(uint64(s.offset)), uint32(s.records), false, &partition)
			if err != nil {
				return err
			}
			if len(polled.Messages) == 0 {
				return fmt.Errorf("no message at offset %d of partition %d", s.offset, partition)
			}
			s.offset, s.records = s.offset+int64(len(polled.Messages)), s.records-len(polled.Messages)
		}
		return nil
	})
}

// iggyName is the identifier of a name that is known to be valid.
func iggyName(name string) iggcon.Identifier {
	id, err := iggcon.NewIdentifier(name)
	if err != nil {
		panic(err) // only for names of 0 or above 255 bytes
	}
	return id
}

// quietSDK takes away the lines that the SDK logs at every login.
func quietSDK() { log.SetOutput(io.Discard) }

func isIggy(address string) bool { return strings.HasPrefix(address, iggyScheme) }
