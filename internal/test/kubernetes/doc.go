// Package kubernetes runs the manual's commands on a cluster, with mistakes and their corrections, while
// "kafka-gateway rehearse" checks every record. It uses Helm, and rendered manifests as Argo CD does.
// It also upgrades the chart of the latest release, and rolls back.
//
// "make test-kubernetes" needs bash, openssl, kubectl, Helm 4, the Git history, the free local port 9095,
// and these variables:
//
//	KAFKA_GATEWAY_TEST_KUBECONFIG     the file whose current context is the cluster; no other is ever used
//	KAFKA_GATEWAY_TEST_IMAGE          the image of this checkout
//	KAFKA_GATEWAY_TEST_RELEASE_IMAGE  the image of the latest release
//	KAFKA_GATEWAY_TEST_IGGY_IMAGE     an image of deploy/Dockerfile.iggy
//	KAFKA_GATEWAY_TEST_STORAGE_CLASS  a class that allows expansion, and provides eight volumes of 1Gi
//
// The cluster must also have busybox:1.37, or be able to pull it. Each test creates a namespace, and deletes it.
// scripts/test-kubernetes-kind.sh provides all this with kind.
package kubernetes
