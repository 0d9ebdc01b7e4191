package handler_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// This handler of DeleteGroups refuses every group. A program registers it with
// plugin.New("keep", handler.Replacement{Handler: h}), and a test can call it directly.
func Example() {
	refuse := func(_ context.Context, _ handler.Call, req *kmsg.DeleteGroupsRequest) (*kmsg.DeleteGroupsResponse, error) {
		resp := kmsg.NewPtrDeleteGroupsResponse()
		for _, group := range req.Groups {
			resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: group, ErrorCode: kerr.PolicyViolation.Code})
		}
		return resp, nil
	}
	h := handler.For(0, 2, handler.CloseConnection, refuse)
	spec := h.Spec()
	fmt.Printf("key %d, versions %d to %d\n", spec.Key, spec.Min, spec.Max)

	call := handler.Call{MaxFrame: 1 << 20} // with the zero value, no response would fit
	resp, err := h.Handle(context.Background(), call, &kmsg.DeleteGroupsRequest{Groups: []string{"billing"}})
	if err != nil {
		log.Fatal(err)
	}
	for _, g := range resp.(*kmsg.DeleteGroupsResponse).Groups {
		fmt.Println(g.Group, kerr.TypedErrorForCode(g.ErrorCode).Message)
	}
	// Output:
	// key 42, versions 0 to 2
	// billing POLICY_VIOLATION
}
