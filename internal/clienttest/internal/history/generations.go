package history

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Generations records what the members of a classic group were assigned in each generation.
type Generations struct {
	mu      sync.Mutex
	held    map[*kgo.Client][]int32 // partitions
	latest  map[*kgo.Client]int32   // generations
	owners  map[assignment]string   // member IDs
	revoked int
	errs    []error
}

type assignment struct{ generation, partition int32 }

func newGenerations() *Generations {
	return &Generations{held: map[*kgo.Client][]int32{}, latest: map[*kgo.Client]int32{}, owners: map[assignment]string{}}
}

func (g *Generations) gain(client *kgo.Client, gained []int32) {
	member, generation := client.GroupMetadata()
	g.mu.Lock()
	defer g.mu.Unlock()
	if latest := g.latest[client]; generation < latest {
		g.errs = append(g.errs, fmt.Errorf("generation %d came after %d", generation, latest))
	}
	g.latest[client] = generation
	g.held[client] = append(without(g.held[client], gained), gained...)
	for _, partition := range g.held[client] {
		a := assignment{generation, partition}
		if other := g.owners[a]; other != "" && other != member {
			g.errs = append(g.errs, fmt.Errorf("generation %d gave partition %d to two members", generation, partition))
		}
		g.owners[a] = member
	}
}

func (g *Generations) lose(client *kgo.Client, lost []int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held[client] = without(g.held[client], lost)
	g.revoked += len(lost)
}

func without(all, some []int32) []int32 {
	return slices.DeleteFunc(all, func(partition int32) bool { return slices.Contains(some, partition) })
}

// Members returns the current member IDs. A member gets a new one if the coordinator has forgotten it.
// A new generation proves no such loss: franz-go also rejoins if its only broker refuses connections for a while.
func (g *Generations) Members() (ids []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for client := range g.held {
		id, _ := client.GroupMetadata()
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// Settled reports whether so many members share all partitions, and are in one generation.
func (g *Generations) Settled(members int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	assigned, sharing, generations := 0, 0, map[int32]bool{}
	for client, held := range g.held {
		assigned += len(held)
		if len(held) > 0 {
			sharing++
		}
		_, generation := client.GroupMetadata()
		generations[generation] = true
	}
	return assigned == partitions && sharing == members && len(generations) == 1
}

// Revoked returns how many partitions members have had to give up.
func (g *Generations) Revoked() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.revoked
}

// Err reports the generations that went back, or that gave a partition to two members.
func (g *Generations) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return errors.Join(g.errs...)
}
