module berth.dev/test/lab/kine

go 1.26.8

require github.com/k3s-io/kine v0.17.6
