<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.leasehold</groupId>
    <artifactId>leasehold-parent</artifactId>
    <version>${revision}</version>
  </parent>
  <artifactId>leasehold-daemon</artifactId>
  <name>Leasehold: daemon</name>
  <description>The daemon: configuration, start-up, services.</description>

  <properties>
    <test.nativeAccess>--enable-native-access=ALL-UNNAMED</test.nativeAccess>
    <test.parallel>true</test.parallel>
    <test.classes>same_thread</test.classes>
    <test.parallelism>12</test.parallelism>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-engine</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-linux</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-sanlock</artifactId>
    </dependency>
    <dependency>
      <!-- Metrics and their text format. -->
      <groupId>io.prometheus</groupId>
      <artifactId>prometheus-metrics-core</artifactId>
      <version>${prometheus.version}</version>
    </dependency>
    <dependency>
      <groupId>io.prometheus</groupId>
      <artifactId>prometheus-metrics-exposition-textformats</artifactId>
      <version>${prometheus.version}</version>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-libvirt</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-ha</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-console</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-report</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-testkit</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
