package console

import (
	"context"
	"net/http"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// Sensitive is the source of the pages that show what Kafka ACLs protect: record contents,
// ACLs, users and quotas. With the zero value, these pages are off.
type Sensitive struct {
	// Off returns the reasons why the pages are off, or none if they are on.
	Off func() []string

	// Fetch is the handler of the Fetch API inside its middleware and record filters, and
	// FetchPlugins names those. Records are never read from the store directly.
	Fetch        handler.Handler
	FetchPlugins []string

	// The fields below are optional.
	ACLs interface {
		DescribeACLs(context.Context, security.ACLFilter) ([]security.ACL, error)
	}
	SuperUsers   []string
	AllowIfNoACL bool
	// Users has no method that returns credentials.
	Users interface {
		ScramUsers(context.Context) ([]security.ScramUser, error)
	}
	Quotas interface {
		DescribeQuotas(ctx context.Context, filters []security.QuotaFilter, strict bool) ([]security.QuotaEntry, error)
	}
	// DefaultQuotas apply to clients without a stored quota.
	DefaultQuotas security.QuotaValues
}

// pageOff is the error of a sensitive page that is off.
type pageOff struct {
	What    string
	Reasons []string
}

func (p *pageOff) Error() string { return p.What + " are not shown" }

// offPage is shown instead of a page that is off.
type offPage struct {
	*pageOff
	View          string
	Topic         string
	Authenticated bool
}

// recordContents names records in the message of a page that is off.
const recordContents = "Record contents"

func (s Sensitive) reasonsOff() []string {
	if s.Off == nil {
		return []string{"The program that serves the console has not enabled this page."}
	}
	return s.Off()
}

func (s Sensitive) on() bool { return len(s.reasonsOff()) == 0 }

// check fails if sensitive pages are off. what names a page's contents.
func (s Sensitive) check(what string) error {
	if reasons := s.reasonsOff(); len(reasons) > 0 {
		return &pageOff{what, reasons}
	}
	return nil
}

// guard builds a page only if sensitive pages are on.
func (s Sensitive) guard(what string, build builder) builder {
	return func(ctx context.Context, r *http.Request) (any, error) {
		if err := s.check(what); err != nil {
			return nil, err
		}
		return build(ctx, r)
	}
}

// policy decides whether sensitive pages and actions are on.
type policy struct {
	setting string // admin.sensitive_pages
	actions bool   // admin.actions
	exposure.Facts
}

// reasons returns why sensitive pages are off.
func (p policy) reasons() []string {
	switch p.setting {
	case admin.SensitiveOn:
		return nil
	case admin.SensitiveOff:
		return []string{"admin.sensitive_pages is false."}
	}
	return p.NeedsLogin()
}

// reasonsAgainstActions returns why actions are off. admin.sensitive_pages does not waive the login for them.
func (p policy) reasonsAgainstActions() []string {
	if !p.actions {
		return []string{"admin.actions is false."}
	}
	return p.NeedsLogin()
}
