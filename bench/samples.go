package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// samples has the times of one client's operations in milliseconds, by the name of the figure.
type samples struct {
	names []string // in the order of their first samples
	ms    map[string][]float64
}

func newSamples() *samples { return &samples{ms: map[string][]float64{}} }

func (s *samples) add(name string, ms float64) {
	if s.ms[name] == nil {
		s.names = append(s.names, name)
	}
	s.ms[name] = append(s.ms[name], ms)
}

// time adds the duration of an operation.
func (s *samples) time(name string, operation func() error) error {
	began := time.Now()
	if err := operation(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s.add("franz-go: "+name, float64(time.Since(began).Microseconds())/1e3)
	return nil
}

// parse adds the output of a program. Each of its lines has the name of a figure, a tab, and milliseconds.
func (s *samples) parse(out string) error {
	for line := range strings.Lines(out) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), "\t")
		ms, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return fmt.Errorf("its output has a line without a time: %q", line)
		}
		s.add(name, ms)
	}
	return nil
}

// run runs another client, and adds its output.
func (s *samples) run(ctx context.Context, program string, args ...string) error {
	client, err := command(ctx, program+" "+strings.Join(args, " "))
	if err != nil {
		return err
	}
	out, err := client.Output()
	if err == nil {
		err = s.parse(string(out))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", program, err)
	}
	return nil
}

func (s *samples) putMedians(put sink) {
	for _, name := range s.names {
		put(name, "ms", median(s.ms[name]))
	}
}
