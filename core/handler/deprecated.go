package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// Uses is the former name of [ChargesQuota].
//
// Deprecated: Use [ChargesQuota].
func Uses(kind security.QuotaKind) Option { return ChargesQuota(kind) }

// Change is the former name of [Call.ChargePartitions].
//
// Deprecated: Use [Call.ChargePartitions].
func (c Call) Change(partitions int, strict bool) (ok bool) {
	return c.ChargePartitions(partitions, strict)
}

// Changed is the former name of [Call.AuditChange].
//
// Deprecated: Use [Call.AuditChange].
func (c Call) Changed(key kmsg.Key, change security.Change) { c.AuditChange(key, change) }

// Shown is the former name of [Call.AllowedUnaudited].
//
// Deprecated: Use [Call.AllowedUnaudited].
func (c Call) Shown(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType, name string) bool {
	return c.AllowedUnaudited(ctx, op, on, name)
}

// ShownCluster is the former name of [Call.AllowedClusterUnaudited].
//
// Deprecated: Use [Call.AllowedClusterUnaudited].
func (c Call) ShownCluster(ctx context.Context, op kmsg.ACLOperation) bool {
	return c.AllowedClusterUnaudited(ctx, op)
}
