// Command specs runs Kubernetes' own end-to-end networking specs, unchanged.
// The other specs are left out because they would add minutes of compile time.
package main

import (
	"flag"
	"fmt"
	"regexp"
	"testing"

	"k8s.io/kubernetes/test/e2e"
	"k8s.io/kubernetes/test/e2e/framework"
	_ "k8s.io/kubernetes/test/e2e/framework/debug/init"
	_ "k8s.io/kubernetes/test/e2e/network"
	"k8s.io/kubernetes/test/utils/image"
)

func main() {
	testing.Init()
	framework.RegisterCommonFlags(flag.CommandLine)
	framework.RegisterClusterFlags(flag.CommandLine)
	imageName := flag.Bool("image-name", false, "Print the name of the image that the pods run, and exit.")
	flag.Parse()
	if *imageName {
		fmt.Println(image.GetE2EImage(image.Agnhost))
		return
	}
	framework.AfterReadingAllFlags(&framework.TestContext)
	testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "Specs", F: e2e.RunE2ETests}}, nil, nil)
}
