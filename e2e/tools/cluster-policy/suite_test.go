// Runs the ClusterNetworkPolicy conformance suite with all features. See "Conformance" in e2e/README.md.
package clusterpolicy

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
	clientconfig "sigs.k8s.io/controller-runtime/pkg/client/config"
	api "sigs.k8s.io/network-policy-api/apis/v1beta1"
	"sigs.k8s.io/network-policy-api/conformance/tests"
	"sigs.k8s.io/network-policy-api/conformance/utils/config"
	"sigs.k8s.io/network-policy-api/conformance/utils/suite"
)

func TestConformance(t *testing.T) {
	kubeConfig, err := clientconfig.GetConfig()
	require.NoError(t, err)
	kube, err := client.New(kubeConfig, client.Options{})
	require.NoError(t, err)
	require.NoError(t, api.Install(kube.Scheme()))
	clientSet, err := kubernetes.NewForConfig(kubeConfig)
	require.NoError(t, err)

	conformance := suite.New(suite.Options{
		Client:                     kube,
		ClientSet:                  clientSet,
		KubeConfig:                 *kubeConfig,
		EnableAllSupportedFeatures: true,
		// Every denied connection waits for this timeout twice. The default is 3 s, and all nodes share one machine.
		TimeoutConfig: config.TimeoutConfig{RequestTimeout: time.Second},
	})
	conformance.Setup(t)
	for _, test := range tests.ConformanceTests {
		t.Run(test.ShortName, func(t *testing.T) {
			if strings.HasSuffix(test.ShortName, "SCTP") {
				t.Skip("Needs SCTP sockets")
			}
			test.Run(t, conformance)
		})
	}
}
