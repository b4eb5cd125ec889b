import { testDhcpServer } from "./dhcp-scenarios.ts";

testDhcpServer("udhcpd");
