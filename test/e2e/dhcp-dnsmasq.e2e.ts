import { testDhcpServer } from "./dhcp-scenarios.ts";

testDhcpServer("dnsmasq");
