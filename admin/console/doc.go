// Package console is the web interface of the admin listener. It shows topics with their traffic
// and records, groups with their members and lag, request rates, security settings and the
// supported APIs. The pages that show what ACLs protect can be off; see [Sensitive]. It is
// read-only unless it has [Actions].
//
// This package is for programs that list their modules themselves, instead of gateway.Admin(). Only [Module] and the
// names that the manual shows are promised to stay.
//
// Pages are rendered by the server and work without JavaScript. A small script refreshes the live
// page, follows a topic and remembers the colour scheme. All assets are embedded, so no page
// contacts another server.
//
// # Structure
//
// A builder is a function that loads the data of one page, and a view is the template that shows this data.
// routes.go gives each URL a builder and the permission that it needs, and a renderer turns the builder's
// result into a response. Builders of pages belong to types such as topicPages, and only read.
//
// An action is a form that changes something. The forms belong to topicActions, groupActions and recordActions,
// and only type form sends their requests. Pages and actions both read through groupReader and recordReader.
//
// A slot is a permit of a semaphore that limits how many pages are built at once. A partition's bounds are its
// log start offset and log end offset. A group's position in a partition is its committed offset, or the start
// offset of a share group. A field named Share is a fraction from 0 to 1 that a page draws as a bar, and has
// nothing to do with share groups.
//
// # Bounds
//
// Names, client IDs, metadata and assignments come from clients and are untrusted:
// html/template escapes them, and invisible characters are shown as escape codes. A
// page loads for at most pageTimeout, lists at most pageSize rows, and reads at most
// maxBounds partitions (maxSortedBounds to sort by them) and maxLookups committed
// offsets. It says when a limit omits something.
//
// # Invariants
//
//   - Every page works with the keyboard. No page shows credentials.
//   - Records, names and metadata are always text, never markup. Invalid UTF-8, control characters, invisible
//     characters and characters that change the text direction appear as escapes, such as \xff and \u202e.
//   - JSON is shown token by token, so numbers, the order of names and repeated names stay as they are.
//   - For admin.sensitive_pages, authentication means a listener with SASL, with client_auth other than none,
//     or with a plugin's protocol. A plugin's authorizer counts like a built-in one.
//   - The message browser reads through the Fetch handler of each partition's leader, and shows no records if a
//     filter fails.
//   - An action is one Kafka request through the dispatcher, or one for each leader to empty a topic, or one
//     for each page of failed jobs. Only a POST from the console's own origin sends it. The console hides the
//     links that a user cannot use, but that request decides. A throttled user's next action is refused until the
//     throttle time has passed.
//   - A form works once, and only while the topic IDs and the group's offsets are those that it was opened for.
//     A success ends in a redirect. A failure shows the form again with what was typed, and posting the same form
//     again only repeats that failure. Each gateway remembers its own last 10,000 forms. A post without a token,
//     as from a script, always counts.
//   - A reset commits exactly the offsets of its preview, which package reset plans. Saving configs changes only
//     the fields that were edited.
//   - A record that is sent again is read as its page reads it, with the same permission and filters, and its
//     bytes never pass through the browser. An edited record keeps the key and the headers that are not text.
//   - With a schema registry, a typed key or value is encoded with the subject TOPIC-key or TOPIC-value. It is
//     sent as text only if the registry says that there is no such subject, or if the user asks for that.
//   - Without READ on _schemas, a record is decoded only with a schema of a topic that the user may read or write,
//     or with one that such a schema refers to. A GUID must be in a subject of the record's own topic.
//   - The package lag defines lag and age, as it does for the commands and the metrics.
//
// # Access
//
//   - On loopback, the admin listener accepts only a local Host header or a name in admin.action_hosts, which
//     keeps web pages from reading it. On any other address and without a login, a web page can read it through
//     DNS rebinding.
//   - Over plain HTTP, comparing the Host header with Origin is the only check against other sites.
//   - The login checks the password at every request. Failures count toward package sasl's failure limit, and
//     are audited as HTTP-BASIC. A standby cannot check passwords, so it serves no profiles.
//   - ACL hosts and limits use the address that connects, which is the proxy's behind an HTTP proxy.
//   - Actions have the client ID and listener name admin.console. Without a login, their user is
//     User:ANONYMOUS.
//
// # Search
//
// A search ignores case. NAME:VALUE or NAME=VALUE matches a header with that whole name and that whole value. A
// search always looks for its text, but not for a compared number as the start of a longer one. In these forms, it
// also compares a field of JSON:
//
//   - user.id=42, user.id == 42, user.id:42, {"id": 42}: The field has that value. A quoted value matches only
//     strings.
//   - $.user.id=42, .user.id=42, $['user']['id']=42: The same as user.id=42.
//   - value.id=42, key.id=42, key=k1: Only in the value, or in the key.
//   - items.sku=A1, items[].sku=A1, items[*].sku=A1: In any element of an array.
//   - items[0].sku=A1, items.0.sku=A1: In the first element.
//   - $.items[?(@.sku=='A1')], select(.items[].sku=="A1"): The same as items.sku="A1".
//   - $..sku=A1: At any depth.
//
// Up to 64 partitions are merged by timestamp. A search covers a wider topic in ranges of 64 partitions, one
// after the other.
//
// # Limits
//
//   - A page reads the offsets of at most 2,000 partitions, or 100,000 to sort by lag. Beyond that, lag is
//     marked as incomplete.
//   - A page waits five seconds for the backend, and two for a schema or another gateway. The overview waits
//     one second, then shows what is in memory. It sums up lag for 2.5 seconds, and says if that was not
//     enough.
//   - A form holds up to 4 MiB, a record fills a field with up to 1 MiB, an action waits 30 seconds, and a
//     reset covers up to 2,000 partitions.
//   - A topic's page has the lag of up to 100 groups that read it, and checks up to 100 share groups.
//   - A subject's page has 256 KiB of its schema, and as much of its changes. Only the subjects TOPIC-key and
//     TOPIC-value link to a topic, and only a record with a schema ID, not a GUID, links to its version.
//   - A group's page lists 50 failed jobs at a time. A retry or a drop begins no further step after 15 seconds, and
//     says how many jobs are left. The overview names five queues with failed jobs, and asks the controller for them.
//   - A group's page has its last 16 rebalances since the gateway started.
//
// The message browser lists 25 records, each with 256 bytes of its key, 2 KiB of its value, and 8 headers with
// 128 bytes of each name and value. A record's own page has 16 KiB, 128 KiB, and 100 headers with 1 KiB.
// There, longer header values, such as a dead letter's stack trace, share another 128 KiB.
//
//   - JSON is coloured and foldable for 24 levels, and for 200 lines plus one for every 16 bytes. The rest is
//     plain text.
//   - Two pages read and render records at a time. Further ones wait.
//   - A page stops after 512 Fetch requests, or after it has fetched and decompressed 32 MiB, plus 2 MiB for
//     each further partition. It finishes the batch that crosses this limit. The next page continues there, so
//     no record is skipped, but partitions may be out of order.
//   - A page of a search also stops after 2.5 seconds. Decoded records count toward the 32 MiB.
//   - What a record filter decompresses does not count. Only the five-second timeout and the filter's limits
//     bound it.
//   - A compressed batch is unreadable beyond 32 MiB of records, if one record exceeds 16 MiB, or if its
//     decoder needs more than 32 MiB.
package console
