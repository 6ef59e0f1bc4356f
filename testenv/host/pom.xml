<?xml version="1.0" encoding="UTF-8"?>
<!--
  A fake Clouddriver that loads the plugin's jar within seconds, for tests that restart it many times. It has the
  libraries that the plugin is compiled against, from Spinnaker 1.36.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.fairlead</groupId>
  <artifactId>fairlead-plugin-host</artifactId>
  <version>0.1.0</version>
  <name>Host for tests of the Fairlead plugin</name>

  <properties>
    <maven.compiler.release>11</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <clouddriver.version>5.90.0</clouddriver.version>
    <kork.version>7.254.0</kork.version>
    <kork-credentials.version>7.251.0</kork-credentials.version>
    <fiat.version>1.51.0</fiat.version>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-credentials</artifactId><version>${kork-credentials.version}</version></dependency>
      <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-credentials-api</artifactId><version>${kork-credentials.version}</version></dependency>
      <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-bom</artifactId><version>${kork.version}</version><type>pom</type><scope>import</scope></dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-plugins</artifactId><version>${kork.version}</version></dependency>
    <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-credentials</artifactId></dependency>
    <dependency><groupId>io.spinnaker.clouddriver</groupId><artifactId>clouddriver-core</artifactId><version>${clouddriver.version}</version></dependency>
    <dependency><groupId>io.spinnaker.clouddriver</groupId><artifactId>clouddriver-api</artifactId><version>${clouddriver.version}</version></dependency>
    <dependency><groupId>io.spinnaker.kork</groupId><artifactId>kork-web</artifactId><version>${kork.version}</version></dependency>
    <dependency><groupId>io.spinnaker.fiat</groupId><artifactId>fiat-api</artifactId><version>${fiat.version}</version></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-actuator</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId></dependency>
  </dependencies>

  <build>
    <finalName>fairlead-plugin-host</finalName>
    <plugins>
      <plugin><artifactId>maven-resources-plugin</artifactId><version>3.5.0</version></plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version>
        <configuration><proc>none</proc><compilerArgs><arg>-Xlint:all,-serial,-processing,-classfile</arg></compilerArgs></configuration>
      </plugin>
      <plugin>
        <!-- testenv reads the class path from the manifest, which saves downloading Maven's dependency plugin. -->
        <artifactId>maven-jar-plugin</artifactId><version>3.5.1</version>
        <configuration>
          <archive>
            <manifest><addClasspath>true</addClasspath><classpathLayoutType>repository</classpathLayoutType></manifest>
          </archive>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
