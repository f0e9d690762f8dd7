<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>coterie</groupId>
  <artifactId>coterie-bin-linux-@MACHINE@</artifactId>
  <version>@VERSION@</version>
  <name>coterie program for Linux on @MACHINE@</name>
  <description>The coterie program, for managed nodes and as a CLI</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
    </license>
  </licenses>
</project>
