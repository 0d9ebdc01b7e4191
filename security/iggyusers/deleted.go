package iggyusers

import (
	"context"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/util/tasks"
	"github.com/iggykafka/gateway/security/internal/revocation"
)

// pollInterval is how often the server's users are listed, and how long a listing may take. A second listing therefore
// confirms a deletion before its grace has passed.
const pollInterval = revocation.Grace / 3

// WatchUser implements revocation.Source.
func (p *Passwords) WatchUser(user string) (revoked func() bool) {
	p.polling.Do(func() { p.work.Go(p.pollUsers) })
	return p.sessions.Watch(user, true)
}

// pollUsers looks for deleted and deactivated users until ctx is done. Iggy has no notification for them.
func (p *Passwords) pollUsers(ctx context.Context) {
	warned := false
	tasks.Every(ctx, pollInterval, func() bool {
		err := p.revokeDeleted(ctx)
		if iggy.ErrorCode(err) != 0 && !warned { // the backend itself reports an outage
			warned = true
			p.Log.Warn("the sessions of deleted and deactivated Iggy users stay open, because Iggy refuses to list its users; "+
				"give the gateway's Iggy user the permission read_users", zap.Error(err))
		}
		return true
	})
}

// revokeDeleted starts the grace of each user that the server no longer has, or has deactivated. If the server cannot
// be asked, all users count as active.
func (p *Passwords) revokeDeleted(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	names, err := p.server.ActiveUserNames(ctx)
	listed := make(map[string]bool, len(names))
	for _, name := range names {
		listed[name] = true
	}
	p.sessions.Update(func(user string) bool {
		exists := listed[user] || err != nil
		if !exists {
			p.cache.ForgetUser(user) // a login with the cached password would end the grace
		}
		return exists
	})
	return err
}
