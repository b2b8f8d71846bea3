<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.leasehold</groupId>
    <artifactId>leasehold-parent</artifactId>
    <version>${revision}</version>
  </parent>
  <artifactId>leasehold-libvirt</artifactId>
  <name>Leasehold: libvirt</name>
  <description>The automatic leases of guests' disks, and the socket at which libvirt asks for them.</description>

  <properties>
    <test.nativeAccess>--enable-native-access=ALL-UNNAMED</test.nativeAccess>
    <test.parallel>true</test.parallel>
    <test.parallelism>12</test.parallelism>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-cluster</artifactId>
    </dependency>
    <dependency>
      <groupId>tools.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-testkit</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
