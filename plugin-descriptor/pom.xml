<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.fairlead</groupId>
  <artifactId>fairlead-clouddriver-plugin</artifactId>
  <version>${revision}</version>
  <name>Fairlead plugin for Clouddriver</name>
  <description>Connects an unmodified Clouddriver to the Fairlead bridge.</description>
  <licenses>
    <license><name>Apache-2.0</name><url>https://www.apache.org/licenses/LICENSE-2.0.txt</url></license>
  </licenses>

  <properties>
    <!-- The Makefile passes both versions from internal/release. The second one also has the commit of a release. -->
    <revision>0.0.0-dev</revision>
    <fairlead.build>${revision}</fairlead.build>
    <!-- The oldest JVM that a supported Clouddriver runs in. -->
    <maven.compiler.release>11</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <project.build.outputTimestamp>2026-01-01T00:00:00Z</project.build.outputTimestamp>
    <!-- Later releases need a newer Java than the jar. It runs with other versions too: see hooks.txt. -->
    <clouddriver.version>5.90.0</clouddriver.version>
    <kork.version>7.254.0</kork.version>
    <kork-credentials.version>7.251.0</kork-credentials.version>
    <!-- Jackson 3 needs Java 17. -->
    <jackson.version>2.23.1</jackson.version>
    <jackson-annotations.version>2.23</jackson-annotations.version>
    <pmd.version>7.30.0</pmd.version>
  </properties>

  <dependencyManagement>
    <dependencies>
      <!-- This import comes first, so that it overrides the JUnit of kork-bom. -->
      <dependency><groupId>org.junit</groupId><artifactId>junit-bom</artifactId><version>6.1.3</version><type>pom</type><scope>import</scope></dependency>
      <!-- Newer versions of these two artifacts are missing from Maven Central. -->
      <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-credentials</artifactId><version>${kork-credentials.version}</version></dependency>
      <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-credentials-api</artifactId><version>${kork-credentials.version}</version></dependency>
      <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-bom</artifactId><version>${kork.version}</version><type>pom</type><scope>import</scope></dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <!-- The jar contains a relocated copy of Jackson: see Json.java. Clouddriver provides all other dependencies. -->
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId><version>${jackson.version}</version></dependency>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-core</artifactId><version>${jackson.version}</version></dependency>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-annotations</artifactId><version>${jackson-annotations.version}</version></dependency>
    <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-plugins-spring-api</artifactId><version>${kork.version}</version><scope>provided</scope></dependency>
    <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-credentials-api</artifactId><scope>provided</scope></dependency>
    <dependency><groupId>io.spinnaker.clouddriver</groupId><artifactId>clouddriver-core</artifactId><version>${clouddriver.version}</version><scope>provided</scope></dependency>
    <dependency><groupId>org.jooq</groupId><artifactId>jooq</artifactId><scope>provided</scope></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-actuator</artifactId><scope>test</scope></dependency>
    <!-- The health types of Spring Boot 4, which the plugin finds by name. -->
    <dependency>
      <groupId>org.springframework.boot</groupId><artifactId>spring-boot-health</artifactId><version>4.2.1</version><scope>test</scope>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>com.h2database</groupId><artifactId>h2</artifactId><version>2.6.260</version><scope>test</scope></dependency>
    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.ow2.asm</groupId><artifactId>asm-analysis</artifactId><version>9.11.1</version><scope>test</scope></dependency>
    <dependency><groupId>org.ow2.asm</groupId><artifactId>asm-commons</artifactId><version>9.11.1</version><scope>test</scope></dependency>
    <dependency><groupId>org.ow2.asm</groupId><artifactId>asm</artifactId><version>9.11.1</version><scope>test</scope></dependency>
  </dependencies>

  <build>
    <finalName>fairlead-clouddriver-plugin</finalName>
    <plugins>
      <plugin>
        <artifactId>maven-enforcer-plugin</artifactId><version>3.8.0</version>
        <configuration>
          <rules>
            <requireJavaVersion><version>[25,)</version></requireJavaVersion>
            <requireMavenVersion><version>[3.10,)</version></requireMavenVersion>
          </rules>
        </configuration>
        <executions><execution><goals><goal>enforce</goal></goals></execution></executions>
      </plugin>
      <plugin><artifactId>maven-resources-plugin</artifactId><version>3.5.0</version></plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version>
        <configuration><compilerArgs><arg>-Xlint:all,-serial,-processing,-classfile</arg></compilerArgs></configuration>
      </plugin>
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId><version>3.7.0</version>
        <configuration>
          <redirectTestOutputToFile>true</redirectTestOutputToFile>
          <!-- The tests are too short to gain from the optimizing compiler. -->
          <argLine>-XX:TieredStopAtLevel=1 -XX:+UseSerialGC</argLine>
          <systemPropertyVariables>
            <!-- Without it, each response of a fake bridge waits 40 ms for a delayed ACK. -->
            <sun.net.httpserver.nodelay>true</sun.net.httpserver.nodelay>
          </systemPropertyVariables>
        </configuration>
      </plugin>
      <plugin>
        <!-- Bound to verify, so that package neither runs nor downloads the linter. -->
        <artifactId>maven-pmd-plugin</artifactId><version>3.29.0</version>
        <configuration>
          <rulesets><ruleset>${project.basedir}/pmd.xml</ruleset></rulesets>
          <includeTests>true</includeTests>
          <linkXRef>false</linkXRef>
          <printFailingErrors>true</printFailingErrors>
          <skipPmdError>false</skipPmdError>
        </configuration>
        <dependencies>
          <dependency><groupId>net.sourceforge.pmd</groupId><artifactId>pmd-core</artifactId><version>${pmd.version}</version></dependency>
          <dependency><groupId>net.sourceforge.pmd</groupId><artifactId>pmd-java</artifactId><version>${pmd.version}</version></dependency>
          <!-- The plugin also loads these modules, which must not be newer than pmd-core. -->
          <dependency><groupId>net.sourceforge.pmd</groupId><artifactId>pmd-javascript</artifactId><version>${pmd.version}</version></dependency>
          <dependency><groupId>net.sourceforge.pmd</groupId><artifactId>pmd-jsp</artifactId><version>7.29.0</version></dependency>
        </dependencies>
        <executions><execution><phase>verify</phase><goals><goal>check</goal></goals></execution></executions>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId><version>3.5.1</version>
        <configuration>
          <archive>
            <addMavenDescriptor>false</addMavenDescriptor>
            <manifestEntries>
              <!-- No Plugin-Requires: Clouddriver does not know its own version, and the jar supports all versions. -->
              <Plugin-Id>Fairlead.Bridge</Plugin-Id>
              <Plugin-Version>${project.version}</Plugin-Version>
              <Implementation-Version>${fairlead.build}</Implementation-Version>
              <Plugin-Provider>https://github.com/fairlead/fairlead</Plugin-Provider>
              <Plugin-Class>io.fairlead.clouddriver.FairleadPlugin</Plugin-Class>
            </manifestEntries>
          </archive>
          <!-- The shade plugin replaces this jar, and must never get its own output as input. -->
          <forceCreation>true</forceCreation>
        </configuration>
      </plugin>
      <plugin>
        <artifactId>maven-shade-plugin</artifactId><version>3.6.2</version>
        <configuration>
          <createDependencyReducedPom>false</createDependencyReducedPom>
          <artifactSet><includes><include>com.fasterxml.jackson.core:*</include></includes></artifactSet>
          <relocations>
            <relocation><pattern>com.fasterxml.jackson</pattern><shadedPattern>io.fairlead.shaded.jackson</shadedPattern></relocation>
          </relocations>
          <filters>
            <filter>
              <artifact>com.fasterxml.jackson.core:*</artifact>
              <!-- META-INF/maven stays, because the SBOM and vulnerability scanners read it. -->
              <excludes>
                <exclude>module-info.class</exclude>
                <exclude>META-INF/MANIFEST.MF</exclude>
                <exclude>META-INF/services/**</exclude>
                <exclude>META-INF/versions/**</exclude>
              </excludes>
            </filter>
          </filters>
          <transformers>
            <transformer implementation="org.apache.maven.plugins.shade.resource.AppendingTransformer"><resource>META-INF/NOTICE</resource></transformer>
          </transformers>
        </configuration>
        <executions><execution><goals><goal>shade</goal></goals></execution></executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <!-- Each JDK adds warnings, which must not break a user's build. They are errors up to the newest tested JDK. -->
      <id>tested-jdk</id>
      <activation><jdk>(,26)</jdk></activation>
      <properties><maven.compiler.failOnWarning>true</maven.compiler.failOnWarning></properties>
    </profile>
  </profiles>
</project>
