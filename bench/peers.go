package main

import (
	"context"
	"errors"
	"os"
)

// This file has the two targets on Iggy 0.10 that are not this gateway.

// The names of Apache's own Kafka gateway, and of a native client without any gateway.
const apacheName, nativeName = "apache", "native"

// apacheVariable names the program of Apache's gateway.
const apacheVariable = "APACHE_GATEWAY"

// newStream creates a stream for a target whose topics bench creates itself.
func (d formatsRun) newStream(ctx context.Context) (*iggyStream, error) {
	if d.production.enabled {
		return nil, errors.New("the servers apache and native do not support -production")
	}
	s := &iggyStream{address: d.iggyAddress(), name: newTopicName(), synced: d.fsync}
	return s, s.create(ctx)
}

// startApache returns nil if no program is named. That gateway cannot create a persisted topic, so bench does.
func (d formatsRun) startApache(ctx context.Context) (*localServer, error) {
	binary := os.Getenv(apacheVariable)
	if binary == "" {
		return nil, nil
	}
	stream, err := d.newStream(ctx)
	if err != nil {
		return nil, err
	}
	s, err := newLocalServer(apacheName, binary)
	if err != nil {
		return nil, err
	}
	s.kind, s.stream, s.data, s.iggyPID = apacheGateway, stream, d.iggy.dir, d.iggy.pid
	for _, variable := range []string{
		"BRIDGE_ENABLED=true", "BIND_ADDR=" + s.addr,
		"IGGY_ADDR=" + stream.address, "IGGY_STREAM=" + stream.name, "IGGY_USERNAME=" + iggyUser, "IGGY_PASSWORD=" + iggyPassword,
	} {
		s.cmd.Env = append(s.cmd.Env, "IGGY_KAFKA_"+variable)
	}
	return s, s.run(ctx, func() error { return s.ping(ctx) })
}

// nativeTarget returns Iggy itself.
func (d formatsRun) nativeTarget(ctx context.Context) (*target, error) {
	stream, err := d.newStream(ctx)
	if err != nil {
		return nil, err
	}
	return &target{name: nativeName, kind: bareIggy, addr: d.iggy.addr, local: true, stream: stream, data: d.iggy.dir, iggyPID: d.iggy.pid}, nil
}
