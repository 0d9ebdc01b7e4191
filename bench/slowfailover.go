package main

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
)

var slownesses = []struct {
	name            string
	write, response time.Duration
}{
	{name: "writes of 1 s", write: time.Second},
	{name: "writes of 2 s", write: 2 * time.Second},
	{name: "responses of 1 s", response: time.Second},
}

var crashes = []struct {
	name            string
	standby, member bool
}{
	{name: "three active: kill -9 of the controller"},
	{name: "three active: kill -9 of a member", member: true},
	{name: "standby pair: kill -9 of the controller", standby: true},
}

// slowFailover measures how long a crashed gateway takes to be replaced while Iggy is slow. It runs
// on the fake Iggy server, whose writes can be delayed.
func (s *scaleOut) slowFailover(ctx context.Context, _ string, put sink) error {
	fake, err := standintest.New(standintest.Options{Username: "iggy", Password: "iggy", Build: standintest.Build09Release})
	if err != nil {
		return err
	}
	defer fake.Close()
	if err := fake.Start(); err != nil {
		return err
	}
	link, err := startRelay(ctx, fake.Address())
	if err != nil {
		return err
	}
	defer link.close()
	for _, slow := range slownesses {
		for _, crash := range crashes {
			d := s.newDeployment(link.address())
			d.standby = crash.standby
			fake.SetWriteTime(0)
			link.setDelay(0)
			took, err := (&incident{deployment: d}).measure(ctx, func(ctx context.Context, i *incident) error {
				fake.SetWriteTime(slow.write)
				link.setDelay(slow.response)
				wait(ctx, 2*s.lease) // until the holder of the lease has stored a longer grace
				if crash.member {
					return i.hit(syscall.SIGKILL, i.other)
				}
				return i.hit(syscall.SIGKILL, i.controller)
			})
			if err != nil {
				return fmt.Errorf("%s, %s: %w", slow.name, crash.name, err)
			}
			put(slow.name+", "+crash.name, "s", took.Seconds())
		}
	}
	return nil
}
