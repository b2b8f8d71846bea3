<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.leasehold</groupId>
    <artifactId>leasehold-parent</artifactId>
    <version>${revision}</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>
  <artifactId>leasehold-interop</artifactId>
  <name>Leasehold: interop</name>
  <description>Proof beside the real programs: the C daemon, its clients, faulty storage.</description>

  <properties>
    <test.nativeAccess>--enable-native-access=ALL-UNNAMED</test.nativeAccess>
    <test.parallel>true</test.parallel>
    <test.parallelism>7</test.parallelism>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-cli</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-linux</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-engine</artifactId>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-sanlock</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-testkit</artifactId>
    </dependency>
  </dependencies>
</project>
