#!/bin/sh
# Sends the replies of connections to a pool back through the interface that announces it. Adapt the interface, the
# pool's range, the subnet and the router, run the script on every node, and persist the result. For IPv6, use
# `ip6 daddr` and `ip -6`.
#
# A rule with `from POOL` does not work, because replies are routed while their source is still the pod's address. So
# the connections are marked instead. Choose a bit that your CNI does not use.
#
# This does not cover hostNetwork pods on the holder. Berth cannot see these rules, so `kubectl berth explain` may still
# warn about the return route.
set -e
nft add table inet replies
nft add chain inet replies pre '{ type filter hook prerouting priority mangle; }'
nft add rule inet replies pre iifname eth1 ip daddr 10.20.0.200-10.20.0.220 ct mark set ct mark or 0x40
nft add rule inet replies pre ct direction reply ct mark and 0x40 != 0 meta mark set meta mark or 0x40
ip route add 10.20.0.0/24 dev eth1 table 100
ip route add default via 10.20.0.1 dev eth1 table 100
ip rule add fwmark 0x40/0x40 table 100
