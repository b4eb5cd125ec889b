# A minimal pool. Use unused addresses from the nodes' subnet, outside your DHCP range, and remove the IP family that you do not
# need. A CIDR such as 192.168.1.240/28 works too.
apiVersion: berth.dev/v1alpha1
kind: IPPool
metadata:
  name: first
spec:
  addresses:
    - 10.99.0.200-10.99.0.220
    - fd99::200-fd99::220
