<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.leasehold</groupId>
    <artifactId>leasehold-parent</artifactId>
    <version>0.2.0</version>
  </parent>
  <artifactId>leasehold-dist</artifactId>
  <name>Leasehold: dist</name>
  <description>Runtime image, packages for Debian and RPM systems, units, man pages, completion.</description>

  <properties>
    <test.nativeAccess>--enable-native-access=ALL-UNNAMED</test.nativeAccess>
    <test.parallel>true</test.parallel>
    <test.classes>same_thread</test.classes>
    <test.parallelism>3</test.parallelism>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-cli</artifactId>
    </dependency>
    <dependency>
      <!-- Tools of the build: "provided" keeps them out of the product. -->
      <groupId>org.vafer</groupId>
      <artifactId>jdeb</artifactId>
      <version>${jdeb.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.eclipse.packager</groupId>
      <artifactId>packager-rpm</artifactId>
      <version>${packager.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>dev.leasehold</groupId>
      <artifactId>leasehold-testkit</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-clean-plugin</artifactId>
        <executions>
          <execution>
            <!-- What an earlier build has left may be of other versions. -->
            <id>earlier-packages</id>
            <phase>prepare-package</phase>
            <goals>
              <goal>clean</goal>
            </goals>
            <configuration>
              <excludeDefaultDirectories>true</excludeDefaultDirectories>
              <filesets>
                <fileset>
                  <directory>${project.build.directory}</directory>
                  <includes>
                    <include>jars/**</include>
                    <include>*.deb</include>
                    <include>*.rpm</include>
                    <include>*.cdx.json</include>
                  </includes>
                </fileset>
              </filesets>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <id>product-jars</id>
            <phase>prepare-package</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputDirectory>${project.build.directory}/jars</outputDirectory>
              <!-- Their paths say what they are, for the SBOM. -->
              <useRepositoryLayout>true</useRepositoryLayout>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>exec-maven-plugin</artifactId>
        <version>${plugin.exec.version}</version>
        <executions>
          <execution>
            <id>packages</id>
            <phase>package</phase>
            <goals>
              <goal>exec</goal>
            </goals>
            <configuration>
              <!-- Not "java": with JAVA_HOME at a JDK 25 that would be the one on the path. -->
              <executable>sh</executable>
              <classpathScope>compile</classpathScope>
              <arguments>
                <argument>-c</argument>
                <argument>. "$1" &amp;&amp; find_jdk &amp;&amp; shift &amp;&amp; exec "$jdk/bin/java" "$@"</argument>
                <argument>sh</argument>
                <argument>${leasehold.root}/build/find-jdk</argument>
                <argument>--enable-native-access=ALL-UNNAMED</argument>
                <argument>-classpath</argument>
                <classpath/>
                <argument>dev.leasehold.dist.Dist</argument>
                <argument>${leasehold.root}</argument>
                <argument>${project.build.directory}</argument>
                <argument>${project.version}</argument>
                <argument>${project.build.outputTimestamp}</argument>
              </arguments>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId>
        <executions>
          <execution>
            <!-- The tests are about the packages, which are made in the phase "package". -->
            <id>default-test</id>
            <phase>integration-test</phase>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
