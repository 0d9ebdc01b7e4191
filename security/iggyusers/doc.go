// Package iggyusers lets the users of an Iggy server authenticate with PLAIN,
// using their Iggy names and passwords. It is selected by setting
// sasl.plain.passwords to "iggy".
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Candidate],
// [Config] and the names that the manual shows are promised to stay.
//
// Only the server can check a password, so each check is an Iggy login on a separate connection. A
// login blocks a thread of the server for about 30 ms, and that thread also serves messages. Checks
// are therefore kept rare:
//
//   - A correct password is cached for [Config.CacheTime].
//   - Concurrent clients with the same user and password share one check.
//   - The concurrency, rate and queue length of checks are limited. Before
//     that, core/sasl slows down IP addresses that have failed to authenticate
//     (sasl.failure_delay).
//
// The cache holds a keyed hash of each user's last correct password. Wrong passwords are not
// cached, so a new password works at once. The old password keeps working until the new one is used
// or CacheTime has passed. A deleted or inactive user can likewise authenticate for up to CacheTime.
//
// After the first login, the server's active users are listed every five seconds. The sessions of a user who is missing
// from that list end 15 seconds later, unless the user is back by then or the list cannot be read. After a change of
// password, open connections stay open; sasl.max_reauth limits for how long.
//
// When sasl.iggy.login_rate or sasl.iggy.max_logins is reached, eight more checks can wait, and further clients are
// disconnected. Every rejection takes at least 250 ms, because Iggy's response time would reveal whether a user
// exists. While Iggy is unreachable, cached passwords still work.
package iggyusers
